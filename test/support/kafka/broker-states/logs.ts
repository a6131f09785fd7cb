import {
  appendFileSync,
  readdirSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { BatchBuilder } from '../../../../src/records/batch-builder.ts'
import {
  type BrokerState,
  LARGE,
  LARGE_END,
  METADATA,
  ACTIVE,
  FIRST,
  MIDDLE,
  type Change,
  all,
  write,
  append,
  remove,
  dir,
  copy,
  cut,
  poke,
  nul,
  unclean,
  metadataLog,
  activeLog,
  middleLog,
  yes,
  no,
} from './changes.ts'

/** A transaction index of one entry: version, producer, first and last offset, last stable offset. */
function txnIndex(version: number, first: bigint, last: bigint, stable: bigint): Buffer {
  const bytes = Buffer.alloc(34)
  bytes.writeInt16BE(version, 0)
  bytes.writeBigInt64BE(7n, 2)
  bytes.writeBigInt64BE(first, 10)
  bytes.writeBigInt64BE(last, 18)
  bytes.writeBigInt64BE(stable, 26)
  return bytes
}

/** Appends batches of one producer to the end of {@link LARGE}, a record each. */
const appendBatches =
  (...batches: readonly { readonly isTransactional: boolean }[]): Change =>
  (logDir) => {
    for (const [index, { isTransactional }] of batches.entries()) {
      const builder = new BatchBuilder({
        baseOffset: BigInt(LARGE_END + index),
        producerId: 77n,
        producerEpoch: 0,
        baseSequence: index,
        isTransactional,
      })
      builder.append(1_767_225_600_000n, { key: null, value: Buffer.from('x') })
      appendFileSync(join(logDir, activeLog), builder.build() ?? '')
    }
  }

export const LOGS: readonly BrokerState[] = [
  yes(
    'a clean marker over a torn tail',
    append(activeLog, Buffer.from('0000000000000190000000ff0000000002', 'hex')),
  ),
  no('a clean marker over a zero tail', append(activeLog, nul(4096))),
  yes(
    'a torn tail after a crash',
    all(unclean, append(activeLog, Buffer.from('0000000000000190000000ff0000000002', 'hex'))),
  ),
  yes('a zero tail after a crash', all(unclean, append(activeLog, nul(4096)))),
  yes('a clean marker over a cut tail', cut(activeLog, 10)),
  yes('a cut tail after a crash', all(unclean, cut(activeLog, 10))),
  yes('a clean marker over an emptied last segment', write(activeLog, '')),
  yes('a clean marker over a wrong checksum in the last segment', poke(activeLog, -4, nul(4))),
  yes('a clean marker over zeros in a middle segment', poke(middleLog, 3000, nul(4000))),
  yes(
    'zeros in a middle segment after a crash, below the recovery point',
    all(unclean, poke(middleLog, 3000, nul(4000))),
  ),
  yes(
    'zeros in a middle segment after a crash, without recovery points',
    all(unclean, remove('recovery-point-offset-checkpoint'), poke(middleLog, 3000, nul(4000))),
  ),
  yes('a wrong magic in a middle segment', poke(middleLog, 16, Buffer.from([9]))),
  yes('a segment is missing', remove(middleLog)),
  yes('the first segment is missing', remove(`${LARGE}/${FIRST}.log`)),
  yes('no snapshots', (logDir) => {
    for (const name of readdirSync(join(logDir, LARGE))) {
      if (name.endsWith('.snapshot')) rmSync(join(logDir, LARGE, name))
    }
  }),
  yes('snapshots of NULs', (logDir) => {
    for (const name of readdirSync(join(logDir, LARGE))) {
      if (name.endsWith('.snapshot')) writeFileSync(join(logDir, LARGE, name), nul(50))
    }
  }),
  yes(
    'indexes of NULs',
    all(
      write(`${LARGE}/${ACTIVE}.index`, nul(80)),
      write(`${LARGE}/${ACTIVE}.timeindex`, nul(120)),
    ),
  ),
  yes('an index with part of an entry', append(`${LARGE}/${MIDDLE}.index`, nul(3))),
  yes(
    'indexes are missing',
    all(remove(`${LARGE}/${MIDDLE}.index`), remove(`${LARGE}/${ACTIVE}.timeindex`)),
  ),
  no('a .swap of zeros', write(`${LARGE}/${FIRST}.log.swap`, nul(500))),
  yes('a .swap that is empty', write(`${LARGE}/${FIRST}.log.swap`, '')),
  yes('a .swap that is whole', copy(`${LARGE}/${FIRST}.log`, `${LARGE}/${FIRST}.log.swap`)),
  yes(
    'a .swap that is torn',
    all(
      copy(`${LARGE}/${FIRST}.log`, `${LARGE}/${FIRST}.log.swap`),
      cut(`${LARGE}/${FIRST}.log.swap`, 10),
    ),
  ),
  yes('the .swap of an index', copy(`${LARGE}/${FIRST}.index`, `${LARGE}/${FIRST}.index.swap`)),
  no(
    'a transaction index of version 256',
    write(`${LARGE}/${ACTIVE}.txnindex`, txnIndex(256, 380n, 385n, 386n)),
  ),
  no(
    'a transaction index of version 256 in a middle segment',
    write(`${LARGE}/${MIDDLE}.txnindex`, txnIndex(256, 253n, 260n, 261n)),
  ),
  // Kafka looks at the first byte of the version only.
  yes(
    'a transaction index of version 1',
    write(`${LARGE}/${MIDDLE}.txnindex`, txnIndex(1, 253n, 260n, 261n)),
  ),
  no(
    'a transaction index of version 256 after a crash',
    all(
      unclean,
      remove('recovery-point-offset-checkpoint'),
      write(`${LARGE}/${MIDDLE}.txnindex`, txnIndex(256, 253n, 260n, 261n)),
    ),
  ),
  yes(
    'a transaction index outside its segment after a crash',
    all(
      unclean,
      remove('recovery-point-offset-checkpoint'),
      write(`${LARGE}/${MIDDLE}.txnindex`, txnIndex(0, 3n, 5n, 6n)),
    ),
  ),
  yes('a transaction index with part of an entry', write(`${LARGE}/${ACTIVE}.txnindex`, nul(20))),
  yes(
    'a transaction index outside its segment',
    write(`${LARGE}/${ACTIVE}.txnindex`, txnIndex(0, 3n, 5n, 6n)),
  ),
  no('a segment of 2 GiB', (logDir) => truncateSync(join(logDir, middleLog), 2 ** 31)),
  yes('a segment of a byte less than 2 GiB', (logDir) =>
    truncateSync(join(logDir, middleLog), 2 ** 31 - 1),
  ),
  no(
    'a batch outside of the transaction that its producer has open',
    all(unclean, appendBatches({ isTransactional: true }, { isTransactional: false })),
  ),
  yes(
    'a second batch of an open transaction',
    all(unclean, appendBatches({ isTransactional: true }, { isTransactional: true })),
  ),
  yes('a torn metadata log', cut(metadataLog, 10)),
  yes('a zero tail of the metadata log', append(metadataLog, nul(1000))),
  yes('the middle of the metadata log is zeros', poke(metadataLog, 14_000, nul(4000))),
  yes('a metadata log without files', all(remove(METADATA), dir(METADATA))),
  yes('no metadata log', remove(METADATA)),
  no('the metadata log begins above 0 without a snapshot', (logDir) => {
    for (const name of readdirSync(join(logDir, METADATA))) {
      if (!name.startsWith(FIRST)) continue
      renameSync(
        join(logDir, METADATA, name),
        join(logDir, METADATA, name.replace(FIRST, '00000000000000000005')),
      )
    }
  }),
  yes('a metadata log of another format', poke(metadataLog, 16, Buffer.from([1]))),
]
