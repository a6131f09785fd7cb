import { type Lane, SCHEDULER } from '../../concurrency/scheduler.ts'

/** All that are not Kafka's share a lane. */
const API_KEYS = 128

/**
 * The lane of the requests of one api that have about the same size: below 256 bytes, 2 KiB, 16 KiB, 128 KiB, or more.
 * @param isFirst of this api on its connection: a crowd that arrives does not delay clients that are at work
 */
export function requestLane(apiKey: number, bytes: number, isFirst = false): Lane {
  let size = 0
  while (size < 4 && bytes >= 256 << (3 * size)) size++
  return SCHEDULER.lane((2 * size + Number(isFirst)) * API_KEYS + Math.min(apiKey, API_KEYS - 1))
}
