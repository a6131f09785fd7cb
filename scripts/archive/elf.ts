/**
 * What a 64-bit, little-endian ELF program or shared library needs in order to load. The byte positions of the fields that are read:
 *
 *   file header      e_machine 18, e_phoff 32, e_phentsize 54, e_phnum 56
 *   program header   p_type 0, p_offset 8, p_vaddr 16, p_filesz 32
 *   dynamic entry    d_tag 0, d_val 8
 */
export interface ElfProgram {
  readonly machine: number
  /** The path of the dynamic loader, which a static program and a shared library lack. */
  readonly loader: string | undefined
  readonly libraries: readonly string[]
  /** 28 if it needs glibc 2.28, and 0 if it names no version. */
  readonly glibcMinor: number
}

const MAGIC = '\x7fELF\x02\x01'
const [PT_LOAD, PT_DYNAMIC, PT_INTERP] = [1, 2, 3]
const [DT_NEEDED, DT_STRTAB, DT_STRSZ] = [1, 5, 10]
const FILE_HEADER_BYTES = 64
const DYNAMIC_ENTRY_BYTES = 16
/** The version GLIBC_ABI_DT_RELR came with glibc 2.36. */
const RELR_GLIBC_MINOR = 36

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
  if (dynamic === undefined) return { machine, loader: undefined, libraries: [], glibcMinor: 0 }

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
  const start = loaded.position + names - loaded.address
  const libraries = valuesOf(DT_NEEDED).map((name) => text(start + name))
  const [namesBytes = 0] = valuesOf(DT_STRSZ)
  const minors = bytes
    .toString('latin1', start, start + namesBytes)
    .matchAll(/\0GLIBC_(?:2\.(\d+)|ABI_DT_RELR)/g)
    .map(([, minor]) => Number(minor ?? RELR_GLIBC_MINOR))
  return {
    machine,
    loader: loader && text(loader.position),
    libraries,
    glibcMinor: Math.max(0, ...minors),
  }
}
