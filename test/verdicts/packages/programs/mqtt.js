import { createServer } from 'node:net';
import { Aedes } from 'aedes';
import mqtt from 'mqtt';

const broker = await Aedes.createBroker();
createServer(broker.handle).listen(1884, async () => {
  const client = await mqtt.connectAsync('mqtt://127.0.0.1:1884');
  client.on('message', (topic, message) => {
    console.log(topic, String(message));
    process.exit();
  });
  await client.subscribeAsync('news/#', { qos: 1 });
  await client.publishAsync('news/today', 'hello', { qos: 1 });
});
