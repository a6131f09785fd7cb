import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseHostPort } from '../../../src/base/text/host-port.ts'
import { METADATA_WITH_IDS } from '../../../src/kafka/client/exchanges.ts'
import { NodeConnection } from '../../../src/kafka/client/node-connection.ts'
import { partitionStatesOf } from '../../../src/server/cluster-broker/observed-metadata.ts'
import { readControlRecordType } from '../../../src/records/control-record.ts'
import { batchesOf, logDifference } from '../../support/dirs/log-difference.ts'
import type { Broker } from './broker.ts'
import {
  namesOf,
  type Known,
  type KnownRecord,
  type LoadedCluster,
  type LoadTopics,
} from './load.ts'
import { PATIENCE_MS, type Stage } from './stage.ts'

/** A record of a log with the end of its transaction, if it is in one. */
interface StoredRecord {
  readonly offset: bigint
  readonly name: string
  end: string | undefined
}

/** The records of a partition directory, in order, without markers. */
function recordsIn(dir: string): readonly StoredRecord[] {
  const found: StoredRecord[] = []
  const open = new Map<bigint, StoredRecord[]>()
  for (const batch of batchesOf(dir)) {
    const { producerId, isControl, isTransactional } = batch
    for (const { offset, key, value } of batch.records()) {
      if (isControl) {
        const end = readControlRecordType(key)
        for (const record of open.get(producerId) ?? []) record.end = end
        open.delete(producerId)
        continue
      }
      const name = value?.toString('latin1').split(' ', 1)[0] ?? ''
      const record: StoredRecord = { offset, name, end: isTransactional ? 'open' : undefined }
      found.push(record)
      if (isTransactional) open.set(producerId, [...(open.get(producerId) ?? []), record])
    }
  }
  return found
}

/** Looks again until there is nothing to report, or patience ends. */
async function last(
  look: () => Promise<readonly string[]> | readonly string[],
): Promise<readonly string[]> {
  let problems: readonly string[] = []
  for (const end = Date.now() + PATIENCE_MS; Date.now() < end; await sleep(500)) {
    problems = await look()
    if (problems.length === 0) break
  }
  return problems
}

/** What is wrong with some of many, by the first. */
function some<T>(wrong: readonly T[], what: string, show: (first: T) => string): string[] {
  const [first] = wrong
  return first === undefined ? [] : [`${wrong.length} ${what}, the first ${show(first)}`]
}

/** Epochs with records: those without are in the file of the leader only. */
function epochsIn(dir: string): string {
  const [, , ...lines] = readFileSync(join(dir, 'leader-epoch-checkpoint'), 'utf8')
    .trim()
    .split('\n')
  const ends = [...batchesOf(dir)].map((batch) => batch.lastOffset + 1n)
  const end = ends.at(-1) ?? 0n
  const starts = lines.map((line) => BigInt(line.split(' ')[1] ?? '0'))
  return lines.filter((_, i) => (starts[i] ?? 0n) < (starts[i + 1] ?? end)).join(', ')
}

/** All replicas of all partitions have the same batches and epochs. */
export function checkReplicas(stage: Stage): Promise<readonly string[]> {
  return last(() =>
    [...stage.now.image.topics.values()].flatMap(({ name }) =>
      partitionStatesOf(stage.now, name).flatMap(({ replicas }, partition) => {
        const dirs = stage.brokers
          .filter(({ id }) => replicas.includes(id))
          .map((broker) => join(broker.root, `${name}-${partition}`))
        const [first = '', ...others] = dirs
        return others.flatMap((other) => differences(other, first))
      }),
    ),
  )
}

function differences(mine: string, theirs: string): string[] {
  if (!existsSync(mine) || !existsSync(theirs)) return [`${mine} or ${theirs} is missing`]
  const [batches, epochs] = [logDifference(mine, theirs), [epochsIn(mine), epochsIn(theirs)]]
  if (batches === 'there is nothing to compare') return []
  if (batches !== undefined) return [`${mine} differs from ${theirs}: ${batches}`]
  return epochs[0] === epochs[1] ? [] : [`${mine}: epochs ${epochs[0]}, ${theirs}: ${epochs[1]}`]
}

/** All brokers describe the same cluster, and have directories of exactly the partitions that are theirs. */
export async function checkBrokers(stage: Stage): Promise<readonly string[]> {
  return last(async () => {
    const views = await Promise.all(stage.brokers.map((broker) => viewOf(broker)))
    const [first] = views
    const odd = stage.brokers.filter((_, i) => views[i] !== first)
    const problems = odd.map(
      (broker) => `${broker.name} and ${stage.brokers[0]?.name} describe two clusters`,
    )
    for (const broker of stage.brokers) {
      const own = [...stage.now.image.topics.values()].flatMap(({ name }) =>
        partitionStatesOf(stage.now, name).flatMap(({ replicas }, i) =>
          replicas.includes(broker.id) ? [`${name}-${i}`] : [],
        ),
      )
      const found = readdirSync(broker.root)
        .filter((name) => /-\d+$/.test(name) && name !== '__cluster_metadata-0')
        .sort()
      if (found.join() !== own.sort().join()) {
        problems.push(
          `${broker.name} has directories ${found.join()}, its partitions are ${own.join()}`,
        )
      }
    }
    return problems
  })
}

async function viewOf({ listener }: Broker): Promise<string> {
  const connection = await NodeConnection.open(parseHostPort(listener), {})
  try {
    const { topics, brokers } = await connection.send(METADATA_WITH_IDS, {
      topics: null,
      allowAutoTopicCreation: false,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    })
    const partitions = topics.flatMap(({ name, topicId, partitions: all }) =>
      all.map(({ partitionIndex, leaderId, leaderEpoch, isrNodes, replicaNodes }) =>
        [
          name,
          topicId,
          partitionIndex,
          leaderId,
          leaderEpoch,
          isrNodes.toSorted().join(),
          replicaNodes.join(),
        ].join(' '),
      ),
    )
    return [
      ...partitions.sort(),
      ...brokers.map(({ nodeId, port, rack }) => `${nodeId} ${port} ${rack}`).sort(),
    ].join('\n')
  } finally {
    await connection.close()
  }
}

/** The logs have what the clients know. */
export async function checkClients(
  stage: LoadedCluster,
  topics: LoadTopics,
  known: Known,
): Promise<readonly string[]> {
  const { plain, copies, ledger } = topics
  const [broker] = stage.brokers
  if (broker === undefined) return []
  const logs = new Map<string, readonly StoredRecord[]>()
  const readAll = (): readonly string[] => {
    for (const topic of namesOf(topics)) {
      for (const partition of stage.brokers.keys()) {
        logs.set(`${topic}-${partition}`, recordsIn(join(broker.root, `${topic}-${partition}`)))
      }
    }
    const open = [...logs].filter(([, records]) => records.some(({ end }) => end === 'open'))
    return some(open, 'partitions have open transactions', ([place]) => place)
  }
  // Coordinators end the transactions of producers that failed.
  const problems = [...(await last(readAll)), ...known.takenBack]
  const byOffset = new Map(
    [...logs].map(([place, records]) => [
      place,
      new Map(records.map((record) => [record.offset, record])),
    ]),
  )
  const stored = ({ place, offset }: KnownRecord): StoredRecord | undefined =>
    byOffset.get(place)?.get(offset)
  const show = (record: KnownRecord): string => {
    const { name, end } = stored(record) ?? { name: 'nothing', end: undefined }
    return `${record.name} at ${record.place}, offset ${record.offset}: there is ${name} ${end ?? ''}`
  }
  const isAway = (record: KnownRecord): boolean => stored(record)?.name !== record.name
  problems.push(...some(known.acknowledged.filter(isAway), 'acknowledged records are gone', show))
  problems.push(...some(known.read.filter(isAway), 'records were read and taken back', show))
  const isNotCommitted = (record: KnownRecord): boolean =>
    isAway(record) || stored(record)?.end === 'ABORT'
  problems.push(
    ...some(known.readCommitted.filter(isNotCommitted), 'uncommitted records were read', show),
  )
  for (const [place, records] of logs) {
    if (!copies.some((copy) => place.startsWith(copy))) problems.push(...disorder(place, records))
  }
  problems.push(...checkEnds(known, logs, ledger))
  for (const copy of copies) problems.push(...checkCopies(stage, logs, plain, copy))
  return problems
}

/** A producer numbers its records: they are in this order, and each is there once. */
function disorder(place: string, records: readonly StoredRecord[]): string[] {
  const latest = new Map<string, number>()
  const wrong = records.filter(({ name }) => {
    const [producer = '', ...numbers] = name.split('.')
    const number = numbers.reduce((sum, each) => sum * 100 + Number(each), 0)
    const before = latest.get(producer) ?? -1
    latest.set(producer, number)
    return number <= before
  })
  return some(wrong, `records of ${place} are out of order`, ({ name }) => name)
}

/** Each transaction ended as its producer heard, in all partitions; one with an unknown end ended in one way. */
function checkEnds(
  { ended }: Known,
  logs: ReadonlyMap<string, readonly StoredRecord[]>,
  ledger: string,
): string[] {
  const ends = new Map<string, Set<string>>()
  for (const [place, records] of logs) {
    if (!place.startsWith(ledger)) continue
    for (const { name, end = 'none' } of records) {
      const transaction = name.replace(/\.\d+$/, '')
      ends.set(transaction, (ends.get(transaction) ?? new Set()).add(end))
    }
  }
  const wrong = [...ends].filter(([name, found]) => {
    const told = ended.get(name)
    return found.size > 1 || (told !== undefined && !found.has(told))
  })
  const missing = [...ended.keys()].filter((name) => !ends.has(name))
  return [
    ...some(
      wrong,
      'transactions ended in another way',
      ([name, found]) => `${name}: ${[...found].join()}`,
    ),
    ...some(missing, 'transactions are gone', (name) => name),
  ]
}

/** Each record was copied once, in its order. */
function checkCopies(
  stage: LoadedCluster,
  logs: ReadonlyMap<string, readonly StoredRecord[]>,
  plain: string,
  copies: string,
): string[] {
  return [...stage.brokers.keys()].flatMap((partition) => {
    const place = `${copies}-${partition}`
    const copied = (logs.get(place) ?? []).filter(({ end }) => end === 'COMMIT')
    const source = logs.get(`${plain}-${partition}`) ?? []
    const at = source.findIndex(({ name }, i) => copied[i]?.name !== name)
    if (at >= 0) return [`${place}: ${copied[at]?.name} instead of ${source[at]?.name}`]
    return copied.length === source.length
      ? []
      : [`${place} has ${copied.length - source.length} too many`]
  })
}
