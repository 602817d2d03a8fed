// Where a system's containers come from: an image, or nodes that are running already.

import type { GenericContainer } from 'testcontainers';
import type { ClusterInfo, NodeDescriptor } from './cluster-info.ts';

export type ImageSource =
  /**
   * The name of a container image. The container engine pulls the image from a registry if it is
   * not available locally.
   */
  | string
  /** An image built from Debian packages. */
  | ({ readonly packages: readonly string[] } & ImageSetup)
  /**
   * An image with conda-forge packages, such as `mongodb=4.2.6`, installed in /opt/conda. Old
   * versions of many databases are available on conda-forge. Requires `micromamba` on this machine.
   */
  | ({ readonly conda: readonly string[] } & ImageSetup)
  /**
   * An image with a Go program, such as `github.com/nats-io/nats-server/v2@v2.12.1`, compiled
   * without cgo into /usr/local/bin. Requires `go` on this machine.
   */
  | ({ readonly go: string } & ImageSetup)
  /** A Debian image with programs of your own. */
  | (Required<Pick<ImageSetup, 'files'>> & ImageSetup)
  /**
   * An image built from a Dockerfile. Paths are relative to the system's module.
   *
   * `context` is the build context, and defaults to the Dockerfile's folder. It is either a folder
   * or a map such as `{ app: '../dist' }`, which puts a local file or folder at a given path in the
   * context.
   *
   * If the Dockerfile declares `ARG BASE_IMAGE`, that argument is set to a Debian image with
   * Node.js.
   */
  | {
      readonly dockerfile: string;
      readonly context?: string | Readonly<Record<string, string>>;
      readonly buildArgs?: Readonly<Record<string, string>>;
    }
  /**
   * Containers already started by docker-compose. Each listed service becomes a node with the same
   * name. A run needs `disposable`. So that old data does not
   * interfere, each run uses fresh keys. If a workload has no keys, its client can use `cluster.id`
   * to keep the runs' data apart.
   *
   * The system's `command`, `environment` and `files` do not apply, and a node's files are stored
   * with the run only if they match the system's `keepFiles`. Services with `network_mode`, `pid`
   * or IPv6 addresses are rejected.
   *
   * For the nemeses `disk` and `power`, you must restart the services with the Compose file
   * `raft-chaos.override.yml`, which the first run with such a nemesis writes. Only data in volumes
   * survives the restart. A service that Compose scales to several containers gets no disk faults.
   */
  | ({ readonly compose: string; readonly services: readonly string[] } & DataConsent)
  /**
   * Pods that already run in the Kubernetes namespace `kubernetes`. Each becomes a node with the
   * same name, as for docker-compose. A run needs `disposable`, and must name the kubectl context,
   * with `--kubernetes CONTEXT/NAMESPACE`. `containerName` selects the container to pause and kill,
   * by default the one that kubectl chooses.
   *
   * Pods with `hostNetwork`, `hostPID`, `shareProcessNamespace` or IPv6 addresses are rejected.
   * `keepFiles` can keep only files from volumes that are mounted at or below `/data`.
   */
  | ({ readonly kubernetes: string; readonly pods: readonly string[]; readonly containerName?: string } & DataConsent)
  /**
   * A container from `testcontainers` or one of its modules. The harness uses the container's
   * image, command, environment and files. A writable bind mount needs `disposable`.
   */
  | ({ readonly container: (node: NodeDescriptor, cluster: ClusterInfo) => GenericContainer } & DataConsent);

/** The user's consent to faults on data that the harness has not created. */
export interface DataConsent {
  /**
   * Set it to `true` only if the nodes' data may be lost, including their volumes and host folders.
   * Clients write to that data, faults may destroy it, and nothing restores it.
   */
  readonly disposable?: boolean;
}

/** The files and commands that complete an image after its packages are installed. */
export interface ImageSetup {
  /**
   * Local files and folders to copy, keyed by absolute path in the image, such as
   * `{ '/usr/local/bin/server': './build/server' }`. Local paths are relative to the system's
   * module. Executable bits are kept, and so are symbolic links inside folders.
   */
  readonly files?: Readonly<Record<string, string>>;
  /** Shell commands to run after the files are copied. */
  readonly run?: readonly string[];
}

/** The fields of a system's definition that name images. */
interface ImageFields {
  readonly image?: ImageSource | ((options: ClusterInfo['options']) => ImageSource);
  readonly upgradeTo?: ImageSource | ((options: ClusterInfo['options']) => ImageSource | undefined);
}

export type ComposeProject = Extract<ImageSource, { readonly compose: string }>;

export function isComposeProject(image: ImageFields['image']): image is ComposeProject {
  return typeof image === 'object' && 'compose' in image;
}

export type KubernetesPods = Extract<ImageSource, { readonly kubernetes: string }>;

export function isKubernetesPods(image: ImageFields['image']): image is KubernetesPods {
  return typeof image === 'object' && 'kubernetes' in image;
}

/**
 * Returns the nodes that run before the harness starts, and their Compose project or Kubernetes
 * namespace. Null if the harness starts the nodes.
 */
export function existingNodesOf({ image }: ImageFields) {
  if (isComposeProject(image)) {
    return { kind: 'services', group: image.compose, names: image.services, isDisposable: image.disposable === true };
  }
  return isKubernetesPods(image)
    ? { kind: 'pods', group: image.kubernetes, names: image.pods, isDisposable: image.disposable === true }
    : null;
}

/**
 * Returns a system's image for the given options, or undefined if the system runs a `program` in an
 * image built by the harness.
 */
export function imageOf({ image }: ImageFields, options: ClusterInfo['options']): ImageSource | undefined {
  return typeof image === 'function' ? image(options) : image;
}

export function upgradeImageOf({ upgradeTo }: ImageFields, options: ClusterInfo['options']): ImageSource | undefined {
  return typeof upgradeTo === 'function' ? upgradeTo(options) : upgradeTo;
}
