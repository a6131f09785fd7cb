/**
 * What a 64-bit, little-endian ELF program needs in order to start. The byte positions of the fields that are read:
 *
 *   file header      e_machine 18, e_phoff 32, e_phentsize 54, e_phnum 56
 *   program header   p_type 0, p_offset 8, p_vaddr 16, p_filesz 32
 *   dynamic entry    d_tag 0, d_val 8
 */
export interface ElfProgram {
  readonly machine: number
  /** The path of the dynamic loader, which a static program lacks. */
  readonly loader: string | undefined
  readonly libraries: readonly string[]
}

const MAGIC = '\x7fELF\x02\x01'
const [PT_LOAD, PT_DYNAMIC, PT_INTERP] = [1, 2, 3]
const [DT_NEEDED, DT_STRTAB] = [1, 5]
const FILE_HEADER_BYTES = 64
const DYNAMIC_ENTRY_BYTES = 16

/** Returns undefined for any other file, and for a program that is cut short. */
export function readElfProgram(bytes: Buffer): ElfProgram | undefined {
  if (bytes.length < FILE_HEADER_BYTES || bytes.toString('latin1', 0, MAGIC.length) !== MAGIC)
    return undefined
  const uint64 = (at: number): number => Number(bytes.readBigUInt64LE(at))
  const text = (at: number): string => bytes.toString('utf8', at, bytes.indexOf(0, at))
  const [first, headerBytes, count] = [uint64(32), bytes.readUInt16LE(54), bytes.readUInt16LE(56)]
  if (first + count * headerBytes > bytes.length) return undefined
  const segments = Array.from({ length: count }, (_, i) => {
    const at = first + i * headerBytes
    return {
      type: bytes.readUInt32LE(at),
      position: uint64(at + 8),
      address: uint64(at + 16),
      size: uint64(at + 32),
    }
  })
  if (segments.some(({ position, size }) => position + size > bytes.length)) return undefined

  const machine = bytes.readUInt16LE(18)
  const loader = segments.find(({ type }) => type === PT_INTERP)
  const dynamic = segments.find(({ type }) => type === PT_DYNAMIC)
  if (loader === undefined || dynamic === undefined)
    return { machine, loader: undefined, libraries: [] }

  const valuesOf = (tag: number): number[] =>
    Array.from(
      { length: dynamic.size / DYNAMIC_ENTRY_BYTES },
      (_, i) => dynamic.position + i * DYNAMIC_ENTRY_BYTES,
    )
      .filter((at) => uint64(at) === tag)
      .map((at) => uint64(at + 8))
  const [names = -1] = valuesOf(DT_STRTAB)
  const loaded = segments.find(
    ({ type, address, size }) => type === PT_LOAD && address <= names && names < address + size,
  )
  if (loaded === undefined) return undefined
  const libraries = valuesOf(DT_NEEDED).map((name) =>
    text(loaded.position + names - loaded.address + name),
  )
  return { machine, loader: text(loader.position), libraries }
}
