import { hash } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32, gzipSync } from 'node:zlib'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import Copy from '../../../src/commands/copy.ts'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import { COMPRESSION_TYPES } from '../../../src/records/compression.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runs } from '../../support/part.ts'
import { newTarget, recordsIn, storedBatches, withoutOffsets } from '../../support/restore.ts'
import { runCommand } from '../../support/run-command.ts'

const PARTITIONS = 2
/** The sender joins batches below 4 KiB, and this text stays larger in every codec. */
const LONG = hash('shake128', '', { outputLength: 4200 })

const record = fc.record({
  key: fc.option(fc.string({ maxLength: 3 })),
  value: fc.option(fc.constantFrom('', 'v', LONG)),
  hasHeader: fc.boolean(),
  time: fc.bigInt({ min: 1000n, max: 1060n }),
  isCompactedAway: fc.nat(5).map((n) => n === 5),
})
const batch = fc.record({
  records: fc.array(record, { minLength: 1, maxLength: 4 }),
  codec: fc.constantFrom(...COMPRESSION_TYPES),
  kind: fc.constantFrom('plain', 'COMMIT', 'ABORT', 'append time', 'delete horizon', 'v0', 'v1'),
})
type Planned = typeof batch extends fc.Arbitrary<infer T> ? T : never

const range = fc.oneof(
  fc.constant([]),
  fc.nat(12).map((end) => ['--offset', '1', '--until-offset', `${end + 1}`]),
  fc.nat(60).map((n) => ['--timestamp', `${1000 + (n >> 1)}`, '--until-timestamp', `${1031 + n}`]),
  fc.nat(6).map((n) => ['--last', `${n + 1}`]),
  fc.nat(6).map((n) => ['--max-records', `${n + 1}`]),
)

const bytesOf = (text: string | null) => (text === null ? null : Buffer.from(text))

/** Encodes a message of magic 0 or 1. */
function message(
  head: { magic: number; offset: bigint; time: bigint; attributes: number },
  ...fields: (Buffer | null)[]
): Buffer {
  const start = Buffer.alloc(18 + 8 * head.magic)
  start.writeBigInt64BE(head.offset)
  start.set([head.magic, head.attributes], 16)
  if (head.magic === 1) start.writeBigInt64BE(head.time, 18)
  const sized = fields.flatMap((field) => {
    const length = Buffer.alloc(4)
    length.writeInt32BE(field?.length ?? -1)
    return field === null ? [length] : [length, field]
  })
  const bytes = Buffer.concat([start, ...sized])
  bytes.writeInt32BE(bytes.length - 12, 8)
  bytes.writeUInt32BE(crc32(bytes.subarray(16)), 12)
  return bytes
}

function oldFormat({ records, codec, kind }: Planned, baseOffset: bigint): Buffer {
  const magic = Number(kind === 'v1')
  const first = magic === 1 && codec !== 'none' ? 0n : baseOffset
  const inner = Buffer.concat(
    records.map(({ key, value, time }, at) =>
      message(
        { magic, offset: first + BigInt(at), time, attributes: 0 },
        bytesOf(key),
        bytesOf(value),
      ),
    ),
  )
  if (codec === 'none') return inner
  const offset = baseOffset + BigInt(records.length - 1)
  const time = BigInt(Math.max(...records.map((each) => Number(each.time))))
  return message({ magic, offset, time, attributes: 1 }, null, gzipSync(inner))
}

function logOf(batches: readonly Planned[]): Buffer {
  let offset = 0n
  const parts = batches.flatMap((planned, index) => {
    const { records, codec, kind } = planned
    const baseOffset = offset
    offset += BigInt(records.length)
    if (kind === 'v0' || kind === 'v1') return [oldFormat(planned, baseOffset)]
    const producer = { producerId: BigInt(index), producerEpoch: 0, partitionLeaderEpoch: 0 }
    const isTransactional = kind === 'COMMIT' || kind === 'ABORT'
    const builder = new BatchBuilder({
      ...{ ...producer, baseOffset, baseSequence: 0, isTransactional, compressionType: codec },
      logAppendTime: kind === 'append time' ? 1030n : undefined,
      deleteHorizonMs: kind === 'delete horizon' ? 86_400_000n : undefined,
    })
    for (const [at, { key, value, hasHeader, time, isCompactedAway }] of records.entries()) {
      if (isCompactedAway && (builder.count > 0 || at < records.length - 1)) continue
      const headers = hasHeader ? [{ key: Buffer.from('h'), value: bytesOf(key) }] : []
      const fields = { key: bytesOf(key), value: bytesOf(value), headers }
      builder.appendWithOffset(baseOffset + BigInt(at), time, fields)
    }
    const bytes = builder.build(offset - 1n) ?? Buffer.alloc(0)
    if (!isTransactional) return [bytes]
    const fields = { ...producer, timestamp: 1060n, baseOffset: offset++ }
    return [bytes, buildEndTransactionMarker({ type: kind, coordinatorEpoch: 0 }, fields)]
  })
  return Buffer.concat(parts)
}

test('a copy in whole batches and one that encodes each record store what read selects', async () => {
  const target = await newTarget()
  let topics = 0
  const log = fc.array(batch, { minLength: 3, maxLength: 12, size: 'max' })
  const logs = fc.array(log, { minLength: PARTITIONS, maxLength: PARTITIONS })
  await fc.assert(
    fc.asyncProperty(logs, range, fc.boolean(), async (partitions, flags, isServed) => {
      const dir = temporaryDir()
      for (const [number, batches] of partitions.entries()) {
        mkdirSync(join(dir, `t-${number}`))
        writeFileSync(join(dir, `t-${number}`, '00000000000000000000.log'), logOf(batches))
      }
      const brokerConfig = { 'log.retention.ms': '-1' }
      const source = isServed ? await newTarget({ dir, brokerConfig }) : undefined
      const from = source ? ['--from-bootstrap-server', source.bootstrap] : [dir]
      const selected = await recordsIn(...(source?.flags ?? [dir]), '--topic', 't', ...flags)
      const copy = async (...encoding: string[]) => {
        const topic = `copy${topics++}`
        const to = ['--topic', topic, '--partitions', `${PARTITIONS}`, '--partitioner', 'exported']
        const argv = [...from, '--from-topic', 't', ...target.flags, ...to, ...flags, ...encoding]
        const { exitStatus, stderr } = await runCommand(Copy, argv)
        expect(exitStatus, stderr).toBe(0)
        expect(withoutOffsets(await target.records(topic))).toEqual(withoutOffsets(selected))
        return topic
      }
      await copy('--compression', 'none')
      const topic = await copy()
      const codecsOf = (logDir: string, name: string, number: number) =>
        storedBatches(logDir, `${name}-${number}`).flatMap((each) =>
          Array.from(each.records(), ({ offset }) => ({ offset, codec: each.compressionType })),
        )
      for (const number of partitions.keys()) {
        const offsets = selected.filter((it) => it.partition === number).map((it) => it.offset)
        const wanted = codecsOf(dir, 't', number).filter((it) =>
          offsets.includes(Number(it.offset)),
        )
        expect(codecsOf(target.broker.logs.root, topic, number).map((it) => it.codec)).toEqual(
          wanted.map((it) => it.codec),
        )
      }
      await source?.broker.close()
    }),
    { numRuns: runs(12) },
  )
})
