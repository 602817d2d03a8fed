import grpc from '@grpc/grpc-js';

const same = (bytes) => bytes;
const codec = { requestSerialize: same, requestDeserialize: same, responseSerialize: same, responseDeserialize: same };
const server = new grpc.Server();
server.addService(
  { greet: { path: '/Greeter/Greet', requestStream: false, responseStream: false, ...codec } },
  { greet: (call, done) => done(null, Buffer.from(`hello ${call.request}`)) },
);
server.bindAsync('127.0.0.1:3000', grpc.ServerCredentials.createInsecure(), () => {
  const client = new grpc.Client('127.0.0.1:3000', grpc.credentials.createInsecure());
  const deadline = Date.now() + 3000;
  client.makeUnaryRequest('/Greeter/Greet', same, same, Buffer.from('you'), { deadline }, (error, answer) => {
    console.log(error?.message ?? String(answer));
    process.exit();
  });
});
