// The workers that tests start run from the bundle if there is one, because they load faster from it.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { bundledWorker, workerFiles } from '../../src/base/platform/worker-entry.ts'

const folder = process.env['KAFKATS_DEV_BUNDLE']
if (folder !== undefined)
  workerFiles.locate = (name) => pathToFileURL(join(folder, 'dist/bundle', bundledWorker(name)))
