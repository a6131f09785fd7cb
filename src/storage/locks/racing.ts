import { osErrorCode } from '../files/io-errors.ts'

const MAX_ATTEMPTS = 5

/**
 * Runs work that looks at a directory before it has the lock, and repeats it if another writer has
 * just removed a file. The next attempt meets that writer's lock, or finds the directory free. A file
 * that stays missing, such as the target of a link, keeps its own error.
 */
export function againIfRemoved<Result>(work: () => Result): Result {
  for (let attempt = 1; ; attempt++) {
    try {
      return work()
    } catch (error) {
      if (osErrorCode(error) !== 'ENOENT' || attempt === MAX_ATTEMPTS) throw error
    }
  }
}
