/**
 * Inspects the brokers of a test cluster to find out what a test still has to wait for. Heartbeats
 * and fetches of an idle cluster are seconds apart, so this file also finds the brokers that the
 * cluster has to hurry, which makes them send a heartbeat and answer waiting fetches at once.
 */
import type { Controller } from '../controller/controller.ts'
import type { PartitionEntry } from '../controller/replication-control.ts'
import type { Broker } from '../broker.ts'
import { partitionKey } from '../replicas/partition.ts'

/** Finds a broker if it is running and not isolated. */
type Reachable = (brokerId: number) => Broker | undefined

/**
 * Checks that the reachable brokers have applied the metadata, so that clients find every partition
 * at its leader.
 * @returns a sentence on what is left to do, for the message of a timeout; undefined if nothing is
 * left
 */
export function pendingMetadata(controller: Controller, reachable: Reachable): string | undefined {
  const { log, replication } = controller
  for (const id of log.state.brokers.keys()) {
    const broker = reachable(id)
    if (broker === undefined) continue
    if ((broker.services.metadata.lastOffset ?? -1n) < log.endOffset - 1n) {
      return `broker ${id} has not read all of the metadata`
    }
  }
  for (const { topic, index, state } of replication.partitions()) {
    const led = reachable(state.leader)?.services.replicas.partition(topic.name, index)
    // `led` is undefined if the leader is unreachable, and the name of an error if that broker does
    // not serve the partition as its leader yet.
    if (led !== undefined && (typeof led === 'string' || led.leaderEpoch !== state.leaderEpoch)) {
      return `broker ${state.leader} does not lead ${topic.name}-${index} yet`
    }
  }
  return undefined
}

/**
 * Returns a check of whether every reachable replica is in the ISR and has the records that its leader had at
 * the first check. Records that arrive later do not count, so the check also passes while producers are busy.
 */
export function replicationCheck(
  controller: Controller,
  reachable: Reachable,
): () => string | undefined {
  const targets = new Map<string, bigint>()
  const pendingOf = ({ topic, index, state }: PartitionEntry): string | undefined => {
    const name = partitionKey(topic.name, index)
    const led = reachable(state.leader)?.services.replicas.partition(topic.name, index)
    if (led === undefined || typeof led === 'string') return undefined
    const key = `${name} ${topic.topicId} ${state.leaderEpoch}`
    const target = targets.get(key) ?? led.log.logEndOffset
    targets.set(key, target)
    // The high watermark is not waited for below `min.insync.replicas`, because it does not advance
    // then.
    const committed = led.followers?.hasMinIsr === true ? target : -1n
    for (const id of state.replicas) {
      const broker = reachable(id)
      if (broker === undefined) continue
      if (!state.isr.includes(id)) return `broker ${id} is not in the ISR of ${name}`
      const { logEndOffset = -1n, highWatermark = -1n } = broker.logs.logs.get(name)?.log ?? {}
      if (logEndOffset < target || highWatermark < committed) {
        return `broker ${id} has not reached offset ${target} of ${name}`
      }
    }
    return undefined
  }
  return () => Array.from(controller.replication.partitions(), pendingOf).find(Boolean)
}

/**
 * Returns the reachable brokers that have an update for the controller or a follower, which would
 * otherwise wait for the next heartbeat or the next response to a fetch.
 */
export function brokersWithPendingUpdates(
  { log, replication }: Controller,
  reachable: Reachable,
): Set<Broker> {
  const found = new Set<Broker>()
  const registered = [...log.state.brokers.values()]
  // A controlled shutdown ends only when the heartbeats of all other brokers show that they have
  // applied it.
  const isOneLeaving = registered.some((each) => each.inControlledShutdown && !each.fenced)
  for (const { brokerId, fenced } of registered) {
    const broker = reachable(brokerId)
    if (broker !== undefined && (fenced || isOneLeaving)) found.add(broker)
  }
  for (const { topic, index, state } of replication.partitions()) {
    const leader = reachable(state.leader)
    const led = leader?.services.replicas.partition(topic.name, index)
    if (leader === undefined || typeof led !== 'object') continue
    const isBehind = (id: number): boolean => {
      const copy = reachable(id)?.logs.logs.get(led.key)?.log
      if (copy === undefined) return false
      const { logEndOffset, highWatermark } = led.log
      return (
        !state.isr.includes(id) ||
        copy.logEndOffset !== logEndOffset ||
        copy.highWatermark < highWatermark
      )
    }
    // The low watermark is also too low while a follower's fetch does not include the partition yet.
    const isStartUnknown = (led.followers?.lowWatermark ?? 0n) < led.log.logStartOffset
    if (isStartUnknown || state.replicas.some(isBehind)) found.add(leader)
  }
  return found
}
