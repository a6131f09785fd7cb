/** The largest int32: the largest offset delta, relative offset, sequence, epoch and file size of the formats. */
export const MAX_INT32 = 0x7fff_ffff
export const MAX_INT64 = 2n ** 63n - 1n
