# Replacements for the vDSO's clock_gettime, gettimeofday and time. They call the kernel's function
# and add an offset to the wall clock. To regenerate clock.bin, run in this directory:
#
#     as -o clock.o clock.asm && objcopy -O binary -j .text clock.o clock.bin && rm clock.o
#
# The code must preserve callee-saved registers and work at any 8-byte-aligned address.

.text
start:

# Header shared with the Go code; see type clockHeader.
use:    .quad 0                 # offset of the active setting: 0 or 8
sets:   .quad 0, 0              # nanoseconds ahead
kernel: .quad 0                 # the address of the kernel's clock_gettime
        .quad clock_gettime - start, gettimeofday - start, time - start

clock_gettime:                  # (edi: clock, rsi: *timespec)
        push %rdi
        push %rsi
        sub $8, %rsp
        call *kernel(%rip)
        add $8, %rsp
        pop %rsi
        pop %rdi
        test %eax, %eax
        jnz 9f
        test %edi, %edi         # CLOCK_REALTIME
        je 1f
        cmp $5, %edi            # CLOCK_REALTIME_COARSE
        jne 9f
1:      lea sets(%rip), %rcx
        add use(%rip), %rcx
        mov (%rcx), %rcx
        test %rcx, %rcx
        je 9f                   # with 0 in eax
        imul $1000000000, (%rsi), %rax
        add 8(%rsi), %rax
        add %rcx, %rax
        xor %edx, %edx
        mov $1000000000, %ecx
        div %rcx
        mov %rax, (%rsi)
        mov %rdx, 8(%rsi)
        xor %eax, %eax
9:      ret

gettimeofday:                   # (rdi: *timeval or 0, rsi: *timezone or 0)
        test %rsi, %rsi
        je 3f
        movq $0, (%rsi)         # UTC
3:      test %rdi, %rdi
        je 4f
        push %rdi
        mov %rdi, %rsi          # a timeval has the same size as a timespec
        xor %edi, %edi
        call clock_gettime
        pop %rdi
        mov 8(%rdi), %rax
        xor %edx, %edx
        mov $1000, %ecx
        div %rcx
        mov %rax, 8(%rdi)
4:      xor %eax, %eax
        ret

time:                           # (rdi: *time_t or 0)
        push %rdi
        sub $16, %rsp
        mov %rsp, %rsi
        xor %edi, %edi
        call clock_gettime
        mov (%rsp), %rax
        add $16, %rsp
        pop %rdi
        test %rdi, %rdi
        je 5f
        mov %rax, (%rdi)
5:      ret
