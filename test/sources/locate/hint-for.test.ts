import { expect, it } from 'vitest'
import { CorruptBatchError } from '../../../src/base/errors.ts'
import {
  hintFor,
  REFILL_HINT,
  RefillableError,
  withReplicaHint,
} from '../../../src/sources/hints.ts'

it.each([
  ['/data/a-0/0.log', '"kafkats recover" cuts it', '"kafkats recover /data/a-0" cuts it'],
  ['/my data/a-0', 'or "kafkats reindex"', `or "kafkats reindex '/my data/a-0'"`],
  [
    '/data/a-0/0.log',
    'copy it with "kafkats recover --salvage DIR"',
    'copy it with "kafkats recover /data/a-0 --salvage DIR"',
  ],
  ['/data/meta.properties', '"kafkats reindex" rebuilds it', '"kafkats reindex /data" rebuilds it'],
])('a command that names no directory gets that of %s', (file, hint, expected) => {
  expect(hintFor(file, hint)).toBe(expected)
})

it.each(['"kafkats recover /b-0" repairs it', '"kafkats verify" on the directory of the leader'])(
  'others stay: %s',
  (hint) => expect(hintFor('/data/a-0', hint)).toBe(hint),
)

it.each([
  [CorruptBatchError, undefined, 'take b'],
  [RefillableError, REFILL_HINT, 'take b'],
  [CorruptBatchError, 'move /a --from REPLICA away', 'move /a --from REPLICA away; take b'],
])('the other replicas are named once: %o %s', (ErrorClass, hint, expected) => {
  const error = new ErrorClass('damaged', { hint })
  withReplicaHint(withReplicaHint(error, 'take b'), 'take b')
  expect(error).toMatchObject({ name: 'CorruptBatchError', hint: expected })
})
