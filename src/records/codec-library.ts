import { loadPackage } from '../base/platform/lazy-packages.ts'
import { CodecUnavailableError } from '../base/errors.ts'
import { throwIfMachineFailure } from '../base/machine-failure.ts'

/**
 * The packages that have been loaded, by name. `require` has a cache too, but its lookup by path
 * takes longer than decompressing a small batch.
 */
const libraries = new Map<string, unknown>()

/**
 * Loads the package of a codec, synchronously and only once. Called on first use: most logs hold
 * one codec, and each native library costs start-up time. Throws {@link CodecUnavailableError} if the package
 * has no binary for this platform.
 */
export function loadCodecLibrary(name: string): unknown {
  if (!libraries.has(name)) libraries.set(name, load(name))
  return libraries.get(name)
}

function load(name: string): unknown {
  try {
    return loadPackage(name)
  } catch (cause) {
    throwIfMachineFailure(cause)
    throw new CodecUnavailableError(`the codec library ${name} does not load here`, {
      hint: 'Install kafkats on this platform with its optional dependencies (npm install --include=optional).',
      cause,
    })
  }
}
