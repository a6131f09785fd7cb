import assert from 'node:assert/strict'
import { expect, it } from 'vitest'
import { CheckpointContents } from '../../../src/storage/checkpoints/checkpoint-contents.ts'
import { offsetCheckpointBytes } from '../../../src/storage/checkpoints/offset-checkpoint.ts'

const DIRS = ['t-0', 'at-0', 't-0-1']

it.each([0, 9])('any three changes to %i lines give the bytes of a whole encoding', (count) => {
  const check = (
    contents: CheckpointContents,
    offsets: Map<string, bigint>,
    depth: number,
  ): void => {
    for (const dir of depth > 0 ? DIRS : []) {
      for (const offset of [undefined, 0n, 100n]) {
        const [next, expected] = [contents.with(dir, offset), new Map(offsets)]
        if (offset === undefined) expected.delete(dir)
        else expected.set(dir, offset)
        assert(next)
        check(next, expected, depth - 1)
      }
    }
    // The contents are checked last, because deriving others must not change them.
    expect(contents.bytes.toString()).toBe(offsetCheckpointBytes(offsets).toString())
    expect(DIRS.map((name) => contents.get(name))).toEqual(DIRS.map((name) => offsets.get(name)))
  }
  const offsets = new Map(Array.from({ length: count }, (_, n) => [`at-${n}`, 0n]))
  check(CheckpointContents.parse(offsetCheckpointBytes(offsets), 'file'), offsets, 3)
})

it.each(['a b-0', 't-007'])('adds no line for %s, which would not be read back', (dir) => {
  expect(CheckpointContents.parse(Buffer.from('0\n0\n'), 'file').with(dir, 1n)).toBeUndefined()
})
