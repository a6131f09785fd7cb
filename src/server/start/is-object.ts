/**
 * Also true of objects from another realm, such as Jest's sandbox. Arrays and maps are not meant.
 */
export function isObject(value: unknown): value is Record<string, unknown> {
  return Object.prototype.toString.call(value) === '[object Object]'
}
