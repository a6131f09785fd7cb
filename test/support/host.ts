import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { onTestFinished, vi } from 'vitest'

const { readFileSync } = fs

/** Makes up a host without cgroups, until the test ends. */
export function useHost({ cores = 64, freeBytes = 64e9, totalBytes = 128e9 } = {}): void {
  const spies = [
    vi
      .spyOn(fs, 'readFileSync')
      .mockImplementation((path, options) =>
        String(path).startsWith('/sys/fs/cgroup/') ? '' : readFileSync(path, options),
      ),
    vi.spyOn(os, 'availableParallelism').mockReturnValue(cores),
    vi.spyOn(os, 'freemem').mockReturnValue(freeBytes),
    vi.spyOn(os, 'totalmem').mockReturnValue(totalBytes),
  ]
  syncBuiltinESMExports()
  onTestFinished(() => {
    for (const spy of spies) spy.mockRestore()
    syncBuiltinESMExports()
  })
}
