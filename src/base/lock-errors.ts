/**
 * Errors about a lock whose owner may be dead. These classes are not in base/errors.ts, because
 * everything in that file is public.
 */
import { PartitionLockedError } from './errors.ts'

/** A broker has left its lock file, and nothing shows whether it still runs. */
export class BrokerMayRunError extends PartitionLockedError {
  override readonly name = 'PartitionLockedError'
}

/** The writer that a lock names may be dead. The hint says when to remove the lock. */
export class WriterMayRunError extends PartitionLockedError {
  override readonly name = 'PartitionLockedError'
}
