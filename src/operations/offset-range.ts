/** A range of offsets. Both ends are included. */
export interface OffsetRange {
  readonly firstOffset: bigint
  readonly lastOffset: bigint
}
