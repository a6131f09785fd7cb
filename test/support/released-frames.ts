// A handler that reads a released frame would see another client's request, but only in a busy broker.
// So every test overwrites a frame at its release, whatever its size.
import { FrameAssembler } from '../../src/server/network/frame-assembler.ts'

const { prototype } = FrameAssembler
const take: (this: FrameAssembler) => Buffer = Reflect.get(prototype, 'take')
const reuse: (this: FrameAssembler) => void = Reflect.get(prototype, 'reuse')
const taken = new WeakMap<FrameAssembler, Buffer>()

prototype.take = function (this: FrameAssembler): Buffer {
  const frame = take.call(this)
  taken.set(this, frame)
  return frame
}

prototype.reuse = function (this: FrameAssembler): void {
  taken.get(this)?.fill(0xdb)
  taken.delete(this)
  reuse.call(this)
}
