// The workers that tests start run from the bundle if there is one, because they load faster from it.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { bundledWorker, workerFiles } from '../../src/base/platform/worker-entry.ts'

const dir = process.env['KAFKATS_DEV_BUNDLE']
if (dir !== undefined)
  workerFiles.locate = (name) => pathToFileURL(join(dir, 'dist/bundle', bundledWorker(name)))
