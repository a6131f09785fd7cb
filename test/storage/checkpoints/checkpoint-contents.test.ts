import assert from 'node:assert/strict'
import { expect, it } from 'vitest'
import { CheckpointContents } from '../../../src/storage/checkpoints/checkpoint-contents.ts'
import { offsetCheckpointBytes } from '../../../src/storage/checkpoints/offset-checkpoint.ts'

const FOLDERS = ['t-0', 'at-0', 't-0-1']

it.each([0, 9])('any three changes to %i lines give the bytes of a whole encoding', (count) => {
  const check = (
    contents: CheckpointContents,
    offsets: Map<string, bigint>,
    depth: number,
  ): void => {
    for (const folder of depth > 0 ? FOLDERS : []) {
      for (const offset of [undefined, 0n, 100n]) {
        const [next, expected] = [contents.with(folder, offset), new Map(offsets)]
        if (offset === undefined) expected.delete(folder)
        else expected.set(folder, offset)
        assert(next)
        check(next, expected, depth - 1)
      }
    }
    // The contents are checked last, because deriving others must not change them.
    expect(contents.bytes.toString()).toBe(offsetCheckpointBytes(offsets).toString())
    expect(FOLDERS.map((name) => contents.get(name))).toEqual(
      FOLDERS.map((name) => offsets.get(name)),
    )
  }
  const offsets = new Map(Array.from({ length: count }, (_, n) => [`at-${n}`, 0n]))
  check(CheckpointContents.parse(offsetCheckpointBytes(offsets), 'file'), offsets, 3)
})

it.each(['a b-0', 't-007'])('adds no line for %s, which would not be read back', (folder) => {
  expect(CheckpointContents.parse(Buffer.from('0\n0\n'), 'file').with(folder, 1n)).toBeUndefined()
})
