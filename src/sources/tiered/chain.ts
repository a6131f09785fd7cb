/**
 * Which remote segments make the log. A bucket has duplicates (an upload was repeated), overlaps (a new leader had rolled at other
 * offsets) and dead branches (an unclean election). An offset of a segment is valid if the segment gives it the same leader epoch as the
 * partition's history does.
 *
 * Kafka: RemoteLogManager.read, RemoteLogLeaderEpochState. Kafka 4.1 sends a segment to its end, also beyond the end of its epoch,
 * and so serves records of a dead branch. This does not.
 */
import type { EpochEntry } from '../../storage/index.ts'

export interface Candidate {
  readonly baseOffset: bigint
  /** Included. */
  readonly lastOffset: bigint
  readonly epochs: readonly EpochEntry[]
}

/** Offsets from `baseOffset` up to but excluding `endOffset`, and the segment that has them; undefined if none has. */
export interface Link<T> {
  readonly baseOffset: bigint
  readonly endOffset: bigint
  readonly segment: T | undefined
}

export interface ChainBounds {
  readonly history: readonly EpochEntry[]
  readonly logStartOffset: bigint
  /** Where the local segments begin. */
  readonly endOffset: bigint
}

/**
 * The links from the log start to `endOffset`, each beginning where the one before ends. Only tails of segments are cut, so the first
 * link may begin below the log start. Of equal candidates the first is taken.
 */
export function chainOf<T extends Candidate>(
  candidates: readonly T[],
  bounds: ChainBounds,
): Link<T>[] {
  const { history, logStartOffset, endOffset } = bounds
  const waiting = candidates.toSorted((a, b) => Number(a.baseOffset - b.baseOffset))
  const links: Link<T>[] = []
  let begun: T[] = []
  let next = 0
  for (let offset = logStartOffset; offset < endOffset;) {
    for (let each; (each = waiting[next]) !== undefined && each.baseOffset <= offset; next++)
      begun.push(each)
    begun = begun.filter(({ lastOffset }) => lastOffset >= offset)
    let segment: T | undefined
    let reach = offset
    for (const each of begun) {
      const end = validEnd(each, history, offset)
      if (end > reach) [segment, reach] = [each, end]
    }
    if (segment === undefined) reach = waiting[next]?.baseOffset ?? endOffset
    offset = append(links, {
      baseOffset: segment?.baseOffset ?? offset,
      endOffset: reach < endOffset ? reach : endOffset,
      segment,
    })
  }
  return links
}

/** Cuts or drops the links that the new one overlaps, and joins gaps. @returns the end of the chain */
function append<T>(links: Link<T>[], link: Link<T>): bigint {
  while ((links.at(-1)?.baseOffset ?? -1n) >= link.baseOffset) links.pop()
  const last = links.pop()
  const joinsGap = last !== undefined && last.segment === undefined && link.segment === undefined
  if (last !== undefined)
    links.push({ ...last, endOffset: joinsGap ? link.endOffset : link.baseOffset })
  if (!joinsGap) links.push(link)
  return link.endOffset
}

/** The first offset from `from` on that is not valid in a segment, or that it does not have. Where no epoch is known, all are valid. */
export function validEnd(
  { lastOffset, epochs }: Candidate,
  history: readonly EpochEntry[],
  from: bigint,
): bigint {
  const changes = [...epochs, ...history].map(({ startOffset }) => startOffset)
  const inside = changes.filter((offset) => offset > from && offset <= lastOffset)
  const first = [from, ...inside.sort((a, b) => Number(a - b))].find((offset) => {
    const [own, right] = [epochAt(epochs, offset), epochAt(history, offset)]
    return own !== undefined && right !== undefined && own !== right
  })
  return first ?? lastOffset + 1n
}

function epochAt(epochs: readonly EpochEntry[], offset: bigint): number | undefined {
  return epochs.findLast(({ startOffset }) => startOffset <= offset)?.epoch
}

/** The segment that knows the newest history: of the highest last epoch, and then of the highest end, which alone may be a dead branch. */
export function newestOf<T extends Candidate>(candidates: readonly T[]): T | undefined {
  const lastEpoch = ({ epochs }: T): number => epochs.at(-1)?.epoch ?? -1
  return candidates.toSorted(
    (a, b) => lastEpoch(b) - lastEpoch(a) || Number(b.lastOffset - a.lastOffset),
  )[0]
}
