import { connectEngine } from '../../src/cluster/docker/engine.ts';
import { defineSystem } from '../../src/system/define-system.ts';

export const system = defineSystem({
  name: 'versions',
  options: { version: { summary: 'of the server', default: '1.0' } },
  image: ({ version }) => ({ conda: [`server=${version}`] }),
  port: 80,
  clients: { register: () => ({ read: async () => null, write: async () => null }) },
});

/** Runs a program of an image, and then removes the image. */
export async function printedBy(image: string, program: string): Promise<string> {
  const { docker } = await connectEngine();
  const container = await docker.createContainer({ Image: image, Cmd: [program], Tty: true });
  try {
    await container.start();
    await container.wait();
    return `${await container.logs({ stdout: true })}`.trim();
  } finally {
    await container.remove();
    await docker.getImage(image).remove();
  }
}
