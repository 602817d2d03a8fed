// Gives each volume claim an empty folder, like local-path-provisioner, which is only distributed
// as an image. Usage: node provisioner.mjs CONTROL_PLANE_IP TOKEN_FILE VOLUMES_FOLDER
import { chmod, mkdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';

const [controlIp, tokenFile, volumesFolder] = process.argv.slice(2);
const [token] = (await readFile(tokenFile, 'utf8')).split(',');
const provisioner = 'raft-chaos.test/local';

async function request(method, path, body) {
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  const response = await fetch(`https://${controlIp}:6443${path}`, { method, headers, body: JSON.stringify(body) });
  // Handlers can run twice for one object, so "already exists" and "already deleted" are successes.
  const isRepeated = response.status === { POST: 409, DELETE: 404 }[method];
  if (!response.ok && !isRepeated) {
    throw new Error(`${method} ${path}: ${await response.text()}`);
  }
  return response;
}

/**
 * Calls `onChange` for every existing, new or changed object. After an error it starts over, which
 * retries the failed call.
 */
async function watch(path, onChange) {
  for (;;) {
    try {
      const { body } = await request('GET', `${path}?watch=true&timeoutSeconds=240&resourceVersion=0`);
      for await (const line of createInterface({ input: Readable.fromWeb(body) })) {
        const { type, object } = JSON.parse(line);
        if (type === 'ADDED' || type === 'MODIFIED') {
          await onChange(object);
        }
      }
    } catch (error) {
      process.stderr.write(`${error.stack}\n`);
      await sleep(1000);
    }
  }
}

/** Creates a claim's volume on the node that the scheduler has selected. */
async function provision({ metadata, spec }) {
  const node = metadata.annotations?.['volume.kubernetes.io/selected-node'];
  if (!node || spec.volumeName || spec.storageClassName !== 'local') {
    return;
  }
  const name = `pvc-${metadata.uid}`;
  const path = join(volumesFolder, name);
  await mkdir(path, { recursive: true });
  await chmod(path, 0o777);
  const matchExpressions = [{ key: 'kubernetes.io/hostname', operator: 'In', values: [node] }];
  await request('POST', '/api/v1/persistentvolumes', {
    metadata: { name, annotations: { 'pv.kubernetes.io/provisioned-by': provisioner } },
    spec: {
      accessModes: spec.accessModes,
      capacity: spec.resources.requests,
      storageClassName: spec.storageClassName,
      claimRef: { namespace: metadata.namespace, name: metadata.name, uid: metadata.uid },
      persistentVolumeReclaimPolicy: 'Delete',
      local: { path },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
    },
  });
}

/** Deletes a volume whose claim is gone. */
async function reclaim({ metadata, status }) {
  if (status.phase !== 'Released' || metadata.annotations?.['pv.kubernetes.io/provisioned-by'] !== provisioner) {
    return;
  }
  await rm(join(volumesFolder, metadata.name), { recursive: true, force: true });
  await request('DELETE', `/api/v1/persistentvolumes/${metadata.name}`);
}

await Promise.all([watch('/api/v1/persistentvolumeclaims', provision), watch('/api/v1/persistentvolumes', reclaim)]);
