import nodemailer from 'nodemailer';
import { SMTPServer } from 'smtp-server';

const onData = async (stream, _session, done) => {
  console.log(/hello/.test(Buffer.concat(await stream.toArray())));
  done(null, 'kept');
};
const server = new SMTPServer({ authOptional: true, disabledCommands: ['STARTTLS'], onData });
server.listen(2525, async () => {
  const transport = nodemailer.createTransport({ host: '127.0.0.1', port: 2525 });
  const { response } = await transport.sendMail({ from: 'a@a.example', to: 'b@b.example', text: 'hello' });
  console.log(response);
  process.exit();
});
