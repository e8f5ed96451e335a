using System.Net;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Chain;

/// <summary>Tests the JSON-RPC client against a misbehaving node. Responses are parsed strictly, and errors never leak secrets.</summary>
public sealed class EvmRpcTests
{
    private const string Secret = "s3cr3t-key-of-mine";

    [Theory]
    [InlineData("""{"jsonrpc":"2.0","id":ID,"result":"0x10"}""", null)]
    [InlineData("""{"jsonrpc":"2.0","id":ID,"result":"0x010"}""", "quantity")]
    [InlineData("""{"jsonrpc":"2.0","id":ID,"result":"0x"}""", "quantity")]
    [InlineData("""{"jsonrpc":"2.0","id":ID,"result":16}""", "quantity")]
    [InlineData("""{"jsonrpc":"2.0","id":ID,"result":"0x10000000000000000"}""", "exceeds 64 bits")]
    [InlineData("""{"jsonrpc":"2.0","id":ID,"result":"-0x1"}""", "quantity")]
    [InlineData("""{"jsonrpc":"2.0","id":99999,"result":"0x10"}""", "invalid JSON-RPC response")]
    [InlineData("""{"jsonrpc":"2.0","id":ID}""", "invalid JSON-RPC response")]
    [InlineData("""[]""", "invalid JSON-RPC response")]
    [InlineData("""<html>""", "without a JSON-RPC response")]
    [InlineData("""{"jsonrpc":"2.0","id":ID,"error":{"code":-32000,"message":"bad key s3cr3t-key-of-mine at /v2/S3CR3T-KEY-OF-MINE"}}""", "bad key …")]
    public async Task Response_is_parsed_strictly(string body, string? error)
    {
        await using var node = new ScriptedNode(id => body.Replace("ID", id, StringComparison.Ordinal));
        using var rpc = new EvmRpc(node.Options);
        if (error is null)
        {
            Assert.Equal(16UL, await rpc.GetBlockNumberAsync(default));
            return;
        }

        var failed = await Assert.ThrowsAnyAsync<IOException>(() => rpc.GetBlockNumberAsync(default));
        Assert.Contains(error, failed.Message, StringComparison.Ordinal);
        Assert.DoesNotContain(Secret, failed.ToString(), StringComparison.OrdinalIgnoreCase);
    }

    [Fact]
    public async Task Node_of_another_chain_gets_no_requests_after_the_chain_id_check()
    {
        await using var node = new ScriptedNode(id => $$"""{"jsonrpc":"2.0","id":{{id}},"result":"0x1"}""", chainId: 5);
        using var rpc = new EvmRpc(node.Options);
        Assert.Contains("serves chain 5", (await Assert.ThrowsAsync<IOException>(() => rpc.GetBlockNumberAsync(default))).Message, StringComparison.Ordinal);
        Assert.Equal(1, node.RequestCount);
    }

    [Fact]
    public async Task Unreachable_node_timeout_and_oversized_response_fail_without_leaking_the_url()
    {
        var node = new ScriptedNode(id => new string(' ', 2 * 1024 * 1024) + id);
        using var endless = new EvmRpc(node.Options);
        Assert.DoesNotContain(Secret, (await Assert.ThrowsAsync<IOException>(() => endless.GetBlockNumberAsync(default))).ToString(), StringComparison.Ordinal);
        await node.DisposeAsync();
        using var away = new EvmRpc(node.Options);
        var gone = await Assert.ThrowsAsync<IOException>(() => away.GetBlockNumberAsync(default));
        Assert.Contains("is unreachable", gone.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("127.0.0.1", gone.Message, StringComparison.Ordinal);
        await using var silent = new ScriptedNode(_ => null);
        using var waiting = new EvmRpc(silent.Options, TimeSpan.FromMilliseconds(100));
        Assert.Contains(
            "did not respond within",
            (await Assert.ThrowsAsync<IOException>(() => waiting.GetBlockNumberAsync(default))).Message,
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData("DepositCollectionFailed")]
    [InlineData("EmptyBatch")]
    [InlineData("InvalidChannel")]
    [InlineData("InvalidCollector")]
    [InlineData("NotAuthorizedToClaim")]
    [InlineData("NotAuthorizedToFinalizeWithdraw")]
    [InlineData("NotAuthorizedToRefund")]
    [InlineData("NotReceiverAuthorizer")]
    [InlineData("NothingToWithdraw")]
    [InlineData("WithdrawalAlreadyPending")]
    [InlineData("WithdrawalNotPending")]
    [InlineData("ZeroRefund")]
    public void Error_of_the_batch_settlement_escrow_is_named(string name) => Assert.Equal(name, RevertReason.Decode(Abi.GetSelector(name + "()")));

    [Fact]
    public void Revert_reason_is_decoded_from_any_bytes()
    {
        Assert.Equal("NotPayee", RevertReason.Decode(Abi.GetSelector("NotPayee()")));
        Assert.Equal("too late", RevertReason.Decode([.. Convert.FromHexString("08c379a0"), .. Abi.Encode("string", "too late")]));
        Assert.Equal("panic 17", RevertReason.Decode([.. Convert.FromHexString("4e487b71"), .. new byte[31], 17]));
        Assert.Equal("error 0x01020304", RevertReason.Decode([1, 2, 3, 4]));
        Assert.Equal("error 0x08c379a0", RevertReason.Decode([.. Convert.FromHexString("08c379a0"), .. new byte[31], 32, .. Enumerable.Repeat((byte)255, 32)]));
        Assert.Equal("reverted without a reason", RevertReason.Decode([]));
    }

    /// <summary>A node that returns its chain ID and otherwise a scripted response. A null response leaves the request unanswered.</summary>
    private sealed class ScriptedNode : IAsyncDisposable
    {
        private readonly HttpListener _listener = new();
        private readonly Task _serving;
        private readonly CancellationTokenSource _stopped = new();
        private int _requestCount;

        public ScriptedNode(Func<string, string?> answer, ulong chainId = 808080)
        {
            var port = PaidPair.FreePort();
            _listener.Prefixes.Add($"http://127.0.0.1:{port}/");
            _listener.Start();
            Options = new ChainOptions
            {
                Name = "odd",
                ChainId = 808080,
                RpcUrl = new Uri($"http://127.0.0.1:{port}/v2/{Secret}"),
                Token = new ChainToken(new byte[20], "T", "1", "USDC"),
            };
            _serving = ServeAsync(answer, chainId);
        }

        public ChainOptions Options { get; }

        public int RequestCount => _requestCount;

        public async ValueTask DisposeAsync()
        {
            await _stopped.CancelAsync();
            _listener.Close();
            await _serving;
            _stopped.Dispose();
        }

        private async Task ServeAsync(Func<string, string?> answer, ulong chainId)
        {
            while (!_stopped.IsCancellationRequested)
            {
                HttpListenerContext context;
                try
                {
                    context = await _listener.GetContextAsync();
                }
                catch (Exception e) when (e is HttpListenerException or ObjectDisposedException)
                {
                    return;
                }

                Interlocked.Increment(ref _requestCount);
                var question = await JsonSerializer.DeserializeAsync<JsonElement>(context.Request.InputStream);
                var id = question.GetProperty("id").GetRawText();
                var body =
                    question.GetProperty("method").GetString() == "eth_chainId" ? $$"""{"jsonrpc":"2.0","id":{{id}},"result":"0x{{chainId:x}}"}""" : answer(id);
                if (body is null)
                {
                    continue;
                }

                try
                {
                    // Under load, HttpListener on Linux drops some reused connections.
                    context.Response.KeepAlive = false;
                    await context.Response.OutputStream.WriteAsync(Encoding.UTF8.GetBytes(body));
                    context.Response.Close();
                }
                catch (HttpListenerException)
                {
                    // The client disconnected because the response was too large.
                }
            }
        }
    }
}
