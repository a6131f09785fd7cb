/** Recognizes an archive by its first bytes, without loading the packages that read archives. */

/**
 * The signatures with which a zip file begins, in hex: that of a local file header, and that of the
 * end record of an empty archive.
 */
export const ZIP_MAGICS = ['504b0304', '504b0506']
const TAR_MAGIC = 'ustar'
const TAR_MAGIC_POSITION = 257

/**
 * Whether these first bytes are those of a zip file or a tar file. A tar file must begin with a
 * name, and so not with a zero byte.
 */
export function isArchive(head: Buffer): boolean {
  const magic = head.toString('latin1', TAR_MAGIC_POSITION, TAR_MAGIC_POSITION + TAR_MAGIC.length)
  return ZIP_MAGICS.includes(head.toString('hex', 0, 4)) || (head[0] !== 0 && magic === TAR_MAGIC)
}
