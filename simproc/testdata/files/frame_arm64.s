#include "textflag.h"

// func setFramePointer(value uintptr)
TEXT ·setFramePointer(SB), NOSPLIT, $0-8
	MOVD value+0(FP), R29
	RET
