package clock

import (
	"bytes"
	"debug/elf"
	_ "embed"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strings"

	"ordeal/internal/sandbox"
)

// clockCode is the assembled clock.asm.
//
//go:embed clock.bin
var clockCode []byte

// clockHeader is the header of clockCode. Its layout must match the start of clock.asm.
type clockHeader struct {
	// Use is the byte offset of the active element of Settings: 0 or settingSize.
	Use uint64
	// Settings holds the wall clock's offset from the true time, in nanoseconds. There are two
	// slots, so that the process never reads a half-written value.
	Settings [2]int64
	// Kernel is the address of the kernel's clock_gettime in the process.
	Kernel uint64
	// The remaining fields are the offsets of the replacement functions in clockCode.
	Gettime   uint64
	TimeOfDay uint64
	Time      uint64
}

// Positions and sizes in clockHeader, in bytes.
const (
	activeSlotOffset = 0
	settingsOffset   = 8
	settingSize      = 8
)

const (
	// codeAlignment is the alignment of clockCode in the vDSO, in bytes.
	codeAlignment = 16
	// symbolValueOffset is the position of the value in an entry of an ELF symbol table.
	symbolValueOffset = 8
)

// installClockCode installs clockCode in the vDSO of a process that has not executed any
// instruction yet. It returns the address of clockCode.
func installClockCode(pid int, memory *os.File) (address int64, err error) {
	from, to, err := findVDSO(pid)
	if err != nil {
		return 0, err
	}
	image := make([]byte, to-from)
	if _, err := memory.ReadAt(image, from); err != nil {
		return 0, err
	}
	// The vDSO is padded with zeros to whole pages. The code goes at their end.
	codeOffset := int64(len(image)-len(clockCode)) &^ (codeAlignment - 1)
	if codeOffset < 0 || len(bytes.Trim(image[codeOffset:], "\x00")) > 0 {
		return 0, errors.New("no free space in this kernel's vDSO")
	}
	if err := patchVDSO(image, from, codeOffset); err != nil {
		return 0, err
	}
	_, err = memory.WriteAt(image, from)
	return from + codeOffset, err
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

// patchVDSO modifies the image of a vDSO mapped at base. It writes clockCode at the given offset
// and redirects the symbols of the time functions to it.
func patchVDSO(image []byte, base, codeOffset int64) error {
	file, err := elf.NewFile(bytes.NewReader(image))
	if err != nil {
		return fmt.Errorf("read the vDSO: %w", err)
	}
	symbols, err := file.DynamicSymbols()
	if err != nil {
		return fmt.Errorf("read the vDSO's symbols: %w", err)
	}
	table := file.Section(".dynsym")
	var h clockHeader
	if _, err := binary.Decode(clockCode, binary.LittleEndian, &h); err != nil {
		panic("clock.bin is too short: " + err.Error())
	}

	for i, s := range symbols {
		var replacement uint64
		switch strings.TrimPrefix(s.Name, "__vdso_") {
		case "clock_gettime":
			h.Kernel = uint64(base) + s.Value
			replacement = h.Gettime
		case "gettimeofday":
			replacement = h.TimeOfDay
		case "time":
			replacement = h.Time
		default:
			continue
		}
		// DynamicSymbols omits the null symbol.
		valueOffset := int64(table.Offset) + int64(i+1)*elf.Sym64Size + symbolValueOffset
		binary.LittleEndian.PutUint64(image[valueOffset:], uint64(codeOffset)+replacement)
	}
	if h.Kernel == 0 {
		return errors.New("this kernel's vDSO has no clock_gettime")
	}

	// Install the code, and then overwrite its header with the completed one.
	copy(image[codeOffset:], clockCode)
	_, err = binary.Encode(image[codeOffset:], binary.LittleEndian, &h)
	return err
}
