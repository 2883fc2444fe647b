package process

import (
	"bytes"
	"debug/elf"
	_ "embed"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strings"

	"ordeal/harness/internal/sandbox"
)

// clockCode is the assembled clock.asm.
//
//go:embed clock.bin
var clockCode []byte

// clockHeader is the header of clockCode. Settings holds the wall clock's offset from the true
// time, in nanoseconds.
type clockHeader struct {
	Use                      uint64
	Settings                 [2]int64
	Kernel                   uint64
	Gettime, TimeOfDay, Time uint64
}

const (
	activeSlotOffset = 0
	settingsOffset   = 8
	settingSize      = 8
)

// installClockCode installs clockCode in the vDSO of a process that has not executed any instruction yet.
// It returns the address of clockCode.
func installClockCode(pid int, memory *os.File) (at int64, err error) {
	from, to, err := findVDSO(pid)
	if err != nil {
		return 0, err
	}
	image := make([]byte, to-from)
	if _, err := memory.ReadAt(image, from); err != nil {
		return 0, err
	}
	codeOffset := int64(len(image)-len(clockCode)) &^ 15
	if codeOffset < 0 || len(bytes.Trim(image[codeOffset:], "\x00")) > 0 {
		return 0, errors.New("no free space in this kernel's vDSO")
	}
	patches, err := patchVDSO(image, from, codeOffset)
	if err != nil {
		return 0, err
	}
	for offset, b := range patches {
		if _, err := memory.WriteAt(b, from+offset); err != nil {
			return 0, err
		}
	}
	return from + codeOffset, nil
}

// findVDSO returns the address range of the vDSO.
func findVDSO(pid int) (from, to int64, err error) {
	maps, err := os.ReadFile(sandbox.ProcPath(pid, "maps"))
	if err != nil {
		return 0, 0, err
	}
	for line := range strings.Lines(string(maps)) {
		if strings.HasSuffix(line, "[vdso]\n") {
			_, err := fmt.Sscanf(line, "%x-%x", &from, &to)
			return from, to, err
		}
	}
	return 0, 0, errors.New("the process has no vDSO")
}

// patchVDSO returns the patches, by offset, for the image of a vDSO mapped at base. They write
// clockCode at the given offset and redirect the symbols of the time functions to it.
func patchVDSO(image []byte, base, codeOffset int64) (map[int64][]byte, error) {
	file, err := elf.NewFile(bytes.NewReader(image))
	if err != nil {
		return nil, fmt.Errorf("read the vDSO: %w", err)
	}
	symbols, err := file.DynamicSymbols()
	if err != nil {
		return nil, fmt.Errorf("read the vDSO's symbols: %w", err)
	}
	table := file.Section(".dynsym")
	var h clockHeader
	if _, err := binary.Decode(clockCode, binary.LittleEndian, &h); err != nil {
		panic("clock.bin is too short: " + err.Error())
	}
	patches := map[int64][]byte{}
	for i, s := range symbols {
		var to uint64
		switch strings.TrimPrefix(s.Name, "__vdso_") {
		case "clock_gettime":
			h.Kernel, to = uint64(base)+s.Value, h.Gettime
		case "gettimeofday":
			to = h.TimeOfDay
		case "time":
			to = h.Time
		default:
			continue
		}
		// DynamicSymbols omits the null symbol. The value is at offset 8 of a symbol.
		at := int64(table.Offset) + int64(i+1)*elf.Sym64Size + 8
		patches[at] = binary.LittleEndian.AppendUint64(nil, uint64(codeOffset)+to)
	}
	if h.Kernel == 0 {
		return nil, errors.New("this kernel's vDSO has no clock_gettime")
	}
	code := bytes.Clone(clockCode)
	if _, err := binary.Encode(code, binary.LittleEndian, &h); err != nil {
		panic(err)
	}
	patches[codeOffset] = code
	return patches, nil
}
