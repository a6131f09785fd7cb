import { chmodSync } from 'node:fs'

/** Kafka makes its metadata snapshots read-only, so only root could damage them without this. */
export function writable(path: string): string {
  chmodSync(path, 0o644)
  return path
}
