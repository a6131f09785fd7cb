/**
 * Chooses the lanes in which a fetch waits for the event loop. A lane is one of the scheduler's
 * queues, which all get equal time (server/scheduling/lanes.ts). Fetches of logs that are slow to
 * read get their own lane, so that they do not delay the others.
 */
import type { Lane } from '../../base/concurrency/scheduler.ts'
import type { Log } from '../../storage/index.ts'
import type { Fetch } from '../replicas/fetch-reader.ts'
import type { WaitLanes } from '../replicas/purgatory.ts'
import type { ReplicaManager } from '../replicas/replica-manager.ts'
import { LANES } from './lanes.ts'
import { FEW_ELEMENTS } from './request-cost.ts'
import type { RequestSchedule } from './request-schedule.ts'
import { RoundRobin } from './round-robin.ts'

// Slow logs take turns within their lane. A pause of the process can make a healthy log look slow,
// and its consumers must not then queue behind all those of a log that really is.
const SLOW_ARRIVALS = new RoundRobin((work) => LANES.slowReads.admit(work))
const SLOW_RETRIES = new RoundRobin((work) => LANES.slowReads.defer(work))

/**
 * Moves a new fetch to the lane of slow reads if one of its logs has recently been slow to read.
 * @returns undefined if the fetch may read at once, and otherwise a promise of its turn
 */
export function queueIfSlow(
  replicas: ReplicaManager,
  fetch: Fetch,
  schedule: RequestSchedule,
): Promise<void> | undefined {
  const slowLog = slowLogOf(replicas, fetch)
  if (slowLog === undefined) return undefined
  schedule.moveTo(LANES.slowReads)
  return new Promise((resolve) => SLOW_ARRIVALS.push(slowLog, resolve))
}

/**
 * Chooses the lanes of a fetch that waits in the purgatory. Producers wait for followers, so a
 * follower's fetch stays in the lane of its request. A consumer's fetch stays there only for its
 * first attempt, which usually completes it.
 */
export function waitLanesOf(
  replicas: ReplicaManager,
  fetch: Fetch,
  { lane }: RequestSchedule,
): WaitLanes {
  const unlessSlow = (usual: Pick<Lane, 'run'>): Pick<Lane, 'run'> => ({
    // When an append wakes many fetches, the first few of them may reveal that the log is slow.
    run: (work) =>
      usual.run(() => {
        const slowLog = slowLogOf(replicas, fetch)
        if (slowLog === undefined) work()
        else SLOW_RETRIES.push(slowLog, work)
      }),
  })
  const lanes = fetch.parts.length > FEW_ELEMENTS ? LANES.largeFetch : LANES.fetch
  const isConsumer = fetch.follower === undefined
  // A consumer with `fetch.min.bytes` above 1 may be checked after many appends before it
  // completes, so all its checks run in the `sizes` lane.
  const waitsForMinBytes = isConsumer && fetch.minBytes > 1
  const retries: Pick<Lane, 'run'> = waitsForMinBytes
    ? { run: (work) => lanes.sizes.runFairly(work) }
    : lanes.retries
  return {
    lane: unlessSlow(waitsForMinBytes || lane === LANES.slowReads ? retries : lane),
    laterLane: isConsumer ? unlessSlow(retries) : lane,
    expiryLane: isConsumer ? unlessSlow(lanes.expiries) : lane,
  }
}

/**
 * Returns a log of the fetch that has recently been slow to read, if any. Large fetches are exempt
 * because they have their own lanes, and so are followers. A single node has no followers, whatever
 * a client claims.
 */
function slowLogOf(replicas: ReplicaManager, { parts, follower }: Fetch): Log | undefined {
  if (parts.length > FEW_ELEMENTS) return undefined
  if (follower !== undefined && replicas.followers !== undefined) return undefined
  for (const { partition } of parts) {
    if ('log' in partition && replicas.slowReads.isSlow(partition.log)) return partition.log
  }
  return undefined
}
