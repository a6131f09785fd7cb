import { osErrorCode } from '../files/io-errors.ts'

const MAX_ATTEMPTS = 5

/**
 * Runs work that examines a directory before it has the lock, and repeats it on ENOENT, because
 * another writer may just have removed a file. The next attempt finds that writer's lock, or finds
 * the directory free. If the file stays missing, as the target of a broken link does, its error is
 * thrown after a few attempts.
 */
export function retryIfRemoved<Result>(work: () => Result): Result {
  for (let attempt = 1; ; attempt++) {
    try {
      return work()
    } catch (error) {
      if (osErrorCode(error) !== 'ENOENT' || attempt === MAX_ATTEMPTS) throw error
    }
  }
}
