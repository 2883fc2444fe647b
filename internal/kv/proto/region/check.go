package region

import (
	"bytes"
	"fmt"
)

// Pair is implemented by any message that holds a key and a value.
type Pair interface {
	GetKey() []byte
	GetValue() []byte
}

// CheckKey returns an error unless key has 1 to MaxKeySize bytes. Any byte values are allowed.
func CheckKey(key []byte) error {
	switch {
	case len(key) == 0:
		return fmt.Errorf("key is empty, want 1 to %d B", MaxKeySize)
	case len(key) > MaxKeySize:
		return fmt.Errorf("key %s is too long, want at most %d B", FormatKey(key), MaxKeySize)
	}
	return nil
}

// CheckValue returns an error if value exceeds MaxValueSize. Empty values are valid.
func CheckValue(value []byte) error {
	if len(value) > MaxValueSize {
		return fmt.Errorf("value has %d B, want at most %d B", len(value), MaxValueSize)
	}
	return nil
}

// CheckBatchGet returns an error unless keys holds 1 to BatchKeysMax valid keys.
func CheckBatchGet(keys [][]byte) error {
	if len(keys) == 0 || len(keys) > BatchKeysMax {
		return fmt.Errorf("batch has %d keys, want 1 to %d", len(keys), BatchKeysMax)
	}
	for _, k := range keys {
		if err := CheckKey(k); err != nil {
			return err
		}
	}
	return nil
}

// CheckBatchPut returns an error unless pairs holds 1 to BatchPairsMax valid pairs of at most
// BatchBytesMax bytes in total.
func CheckBatchPut[P Pair](pairs []P) error {
	if len(pairs) == 0 || len(pairs) > BatchPairsMax {
		return fmt.Errorf("batch has %d pairs, want 1 to %d", len(pairs), BatchPairsMax)
	}
	size := 0
	for _, p := range pairs {
		if err := CheckKey(p.GetKey()); err != nil {
			return err
		}
		if err := CheckValue(p.GetValue()); err != nil {
			return err
		}
		size += len(p.GetKey()) + len(p.GetValue())
	}
	if size > BatchBytesMax {
		return fmt.Errorf("batch has %d B of keys and values, want at most %d B", size, BatchBytesMax)
	}
	return nil
}

// BatchLength returns the number of leading pairs that stay within both limits. The first pair always counts.
func BatchLength[P Pair](pairs []P, pairsMax, bytesMax int) int {
	pairs = pairs[:min(len(pairs), pairsMax)]
	size := 0
	for i, p := range pairs {
		if size += len(p.GetKey()) + len(p.GetValue()); size > bytesMax {
			return max(i, 1)
		}
	}
	return len(pairs)
}

// CheckRange returns an error if [start, end) is empty or a bound exceeds MaxKeySize. An empty
// start or end means that the range is unbounded on that side.
func CheckRange(start, end []byte) error {
	switch {
	case len(end) > 0 && bytes.Compare(start, end) >= 0:
		return fmt.Errorf("range [%s, %s) is empty", FormatKey(start), FormatKey(end))
	case len(start) > MaxKeySize || len(end) > MaxKeySize:
		return fmt.Errorf("range bound is longer than %d B", MaxKeySize)
	}
	return nil
}

// CheckSplitKeys returns an error unless keys are 1 to SplitKeysMax valid keys in ascending order.
func CheckSplitKeys(keys [][]byte) error {
	if len(keys) == 0 || len(keys) > SplitKeysMax {
		return fmt.Errorf("%d keys, want 1 to %d", len(keys), SplitKeysMax)
	}
	for i, k := range keys {
		if err := CheckKey(k); err != nil {
			return err
		}
		if i > 0 && bytes.Compare(keys[i-1], k) >= 0 {
			return fmt.Errorf("keys must be in ascending order, but %s precedes %s",
				FormatKey(keys[i-1]), FormatKey(k))
		}
	}
	return nil
}
