#!/usr/bin/env bash
# Nethereum.JsonRpc.RpcClient 6.1.0 (NuGet) reports a call's revert reason only if the node responds with HTTP 200.
# Expected: The exception contains the JSON-RPC error message from the body, regardless of the HTTP status. Some nodes
#   and gateways return errors with status 400.
# Actual: With status 200, the exception contains "execution reverted: too late". With status 400 and the same body, it
#   contains only a generic message.
# Source: RpcClient.SendAsync calls EnsureSuccessStatusCode before it reads the body. JSON-RPC 2.0 does not define HTTP
#   status codes.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat > try.cs <<'CS'
#:package Nethereum.JsonRpc.RpcClient@6.1.0
#:package Nethereum.RPC@6.1.0
#:property PublishAot=false
using System.Net;
using System.Text;
using Nethereum.JsonRpc.Client;
using Nethereum.RPC.Eth.Blocks;
using var node = new HttpListener();
node.Prefixes.Add("http://127.0.0.1:38997/");
node.Start();
foreach (var status in new[] { 200, 400 })
{
    var answering = Task.Run(async () =>
    {
        var asked = await node.GetContextAsync();
        asked.Response.StatusCode = status;
        asked.Response.Close(Encoding.UTF8.GetBytes("""{"jsonrpc":"2.0","id":1,"error":{"code":3,"message":"execution reverted: too late","data":"0x"}}"""), true);
    });
    try
    {
        await new EthBlockNumber(new RpcClient(new Uri("http://127.0.0.1:38997/"))).SendRequestAsync();
    }
    catch (Exception e)
    {
        Console.WriteLine($"{status}: {(e.Message.Contains("too late") ? "says why" : "does not say why")}");
    }

    await answering;
}
CS
diff - <(dotnet run try.cs) <<'SEEN' && echo 'Seen again.'
200: says why
400: does not say why
SEEN
