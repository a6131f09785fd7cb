import { join } from 'node:path'
import { unpackedFixture } from './unpacked.ts'

/** Unpacks `fixtures/three-nodes`, and returns the directory that holds `node-1` to `node-3`. */
export function threeNodes(): string {
  return join(unpackedFixture('three-nodes/disks'), 'disks')
}
