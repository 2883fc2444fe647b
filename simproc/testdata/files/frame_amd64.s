#include "textflag.h"

// func setFramePointer(value uintptr)
TEXT ·setFramePointer(SB), NOSPLIT, $0-8
	MOVQ value+0(FP), BP
	RET
