import type * as V8 from 'node:v8'
import { nodeRequire } from '../base/platform/packaged-files.ts'

const ENOUGH_BYTES = 16 * 1024 * 1024
const LOOK_MS = 500

/**
 * Stops the growth of V8's space for new objects during a long read. From Node 24 on it would double every few GB, and with it
 * the buffers that wait for its collection. A thread that starts sets the flag back, so it is set at every look.
 *
 * @returns what gives the process V8's own setting back
 */
export function limitYoungHeap(): () => void {
  // A short command need not load the module.
  let v8: typeof V8 | undefined
  const timer = setInterval(() => {
    v8 ??= nodeRequire('node:v8') as typeof V8
    const young = v8.getHeapSpaceStatistics().find((it) => it.space_name === 'new_space')
    if ((young?.space_size ?? 0) >= ENOUGH_BYTES)
      v8.setFlagsFromString('--semi-space-growth-factor=1')
  }, LOOK_MS).unref()
  return () => {
    clearInterval(timer)
    v8?.setFlagsFromString('--semi-space-growth-factor=2')
  }
}
