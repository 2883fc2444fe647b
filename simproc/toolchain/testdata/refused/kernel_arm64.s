#include "textflag.h"

// func kernel(trap, a1, a2, a3, a4 uintptr)
TEXT ·kernel(SB),NOSPLIT,$0-40
	MOVD trap+0(FP), R8
	MOVD a1+8(FP), R0
	MOVD a2+16(FP), R1
	MOVD a3+24(FP), R2
	MOVD a4+32(FP), R3
	SVC
	RET
