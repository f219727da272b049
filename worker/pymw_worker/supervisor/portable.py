"""Makes different processors of one architecture compute the same, for tasks with agreement="portable".

Libraries choose their code by the processor, and FMA is enough to change the last bits of the results of libm
and BLAS. These variables make them use slower code that every processor of the architecture supports.
"""

from pymw_worker.system import platforms

# Libraries ignore unknown names in their lists.
_VARIABLES = {
    "GLIBC_TUNABLES": "glibc.cpu.hwcaps=-AVX2,-FMA,-FMA4,-AVX512F,-AVX2_Usable,-FMA_Usable,-FMA4_Usable",
    "NPY_DISABLE_CPU_FEATURES": "AVX F16C FMA3 AVX2 AVX512F AVX512CD AVX512_SKX AVX512_CLX AVX512_CNL "
    "AVX512_ICL AVX512_SPR X86_V3 X86_V4 ASIMDHP ASIMDDP ASIMDFHM SVE",
}
# The oldest processors for which OpenBLAS has special code.
_ARM, _X86 = "ARMV8", "Prescott"
_KERNELS = {"x86_64": _X86, "amd64": _X86, "i686": _X86, "x86": _X86, "aarch64": _ARM, "arm64": _ARM}


def variables(thread_variables):
    """Return the environment variables. They work only in a process that is started with them, not in a fork.

    Args:
        thread_variables: names of those that set the number of threads, on which sums depend.
    """
    result = dict(_VARIABLES)
    machine = platforms.machine()
    if machine in _KERNELS:
        result["OPENBLAS_CORETYPE"] = _KERNELS[machine]
    for name in thread_variables:
        result[name] = "1"
    return result
