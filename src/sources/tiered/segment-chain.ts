/**
 * Selects the remote segments that make up a partition's log, as a chain of adjoining offset
 * ranges. A bucket also has duplicates (an upload was repeated), overlaps (a new leader had rolled
 * at other offsets) and dead branches (records that an unclean election has discarded). An offset
 * of a segment is valid if the segment gives it the same leader epoch as the partition's history
 * does, which is its list of leader epochs.
 *
 * Kafka: RemoteLogManager.read, RemoteLogLeaderEpochState. Kafka 4.1 sends a segment to its end,
 * even beyond the end of its epoch, and so serves records of a dead branch. This code does not.
 */
import type { EpochEntry } from '../../storage/index.ts'

/** A remote segment that may become part of the chain. */
export interface ChainCandidate {
  readonly baseOffset: bigint
  /** The last offset of the segment, which is included. */
  readonly lastOffset: bigint
  readonly epochs: readonly EpochEntry[]
}

/**
 * One element of the chain: the offsets from `baseOffset` up to but excluding `endOffset`, and the
 * segment that has them. `segment` is undefined for a gap.
 */
export interface Link<T> {
  readonly baseOffset: bigint
  readonly endOffset: bigint
  readonly segment: T | undefined
}

export interface ChainBounds {
  readonly history: readonly EpochEntry[]
  readonly logStartOffset: bigint
  /** The offset at which the chain ends, which is excluded. The local segments begin there. */
  readonly endOffset: bigint
}

/**
 * Returns the links from the log start to `endOffset`, each beginning where the previous one ends.
 * Only the ends of segments are cut off, so the first link may begin below the log start. Of
 * equally good candidates, the first is chosen.
 */
export function chainOf<T extends ChainCandidate>(
  candidates: readonly T[],
  bounds: ChainBounds,
): Link<T>[] {
  const { history, logStartOffset, endOffset } = bounds
  const waiting = candidates.toSorted((a, b) => Number(a.baseOffset - b.baseOffset))
  const links: Link<T>[] = []
  let covering: T[] = []
  let next = 0
  for (let offset = logStartOffset; offset < endOffset;) {
    for (let each; (each = waiting[next]) !== undefined && each.baseOffset <= offset; next++)
      covering.push(each)
    covering = covering.filter(({ lastOffset }) => lastOffset >= offset)
    // Of the segments that contain `offset`, the one whose valid offsets reach furthest is chosen.
    // If none is valid there, a gap extends to the next segment.
    let segment: T | undefined
    let reach = offset
    for (const each of covering) {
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

/**
 * Appends a link, shortens or drops the links that it overlaps, and merges adjacent gaps.
 * @returns the new end of the chain
 */
function append<T>(links: Link<T>[], link: Link<T>): bigint {
  while ((links.at(-1)?.baseOffset ?? -1n) >= link.baseOffset) links.pop()
  const last = links.pop()
  const joinsGap = last !== undefined && last.segment === undefined && link.segment === undefined
  if (last !== undefined)
    links.push({ ...last, endOffset: joinsGap ? link.endOffset : link.baseOffset })
  if (!joinsGap) links.push(link)
  return link.endOffset
}

/**
 * Returns the first offset at or after `from` that is not valid in a segment, or that the segment
 * does not have. An offset whose epoch is unknown counts as valid.
 */
export function validEnd(
  { lastOffset, epochs }: ChainCandidate,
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

/**
 * Returns the segment with the most recent history: the one with the highest last epoch, and then
 * with the highest last offset. The offset alone is not enough, because the longest branch may be a
 * dead one.
 */
export function newestOf<T extends ChainCandidate>(candidates: readonly T[]): T | undefined {
  const lastEpoch = ({ epochs }: T): number => epochs.at(-1)?.epoch ?? -1
  return candidates.toSorted(
    (a, b) => lastEpoch(b) - lastEpoch(a) || Number(b.lastOffset - a.lastOffset),
  )[0]
}
