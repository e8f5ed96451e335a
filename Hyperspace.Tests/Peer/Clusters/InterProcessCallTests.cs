using System.Runtime.CompilerServices;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Engine;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests calls between the processes of a peer, using a leader that calls itself.</summary>
public sealed class InterProcessCallTests : IAsyncLifetime
{
    private EngineFixture _engine = null!;

    private PeerCluster Cluster => PeerCluster.For(_engine.System)!;

    public async Task InitializeAsync() =>
        _engine = await EngineFixture.StartAsync(_ => { }, options: options => options with { Cluster = new ClusterEndpoint("127.0.0.1", 0) });

    public async Task DisposeAsync() => await _engine.DisposeAsync();

    [Fact]
    public async Task Canceled_call_completes_for_the_caller_only_after_its_handler_finishes()
    {
        var (cancelled, released) = (new TaskCompletionSource(), new TaskCompletionSource());
        Cluster.Inbound.HandleUnary<Request, string>(
            async (_, stop) =>
            {
                await using var told = stop.Register(cancelled.SetResult);
                await released.Task;
                return "late";
            }
        );
        using var caller = new CancellationTokenSource();
        var call = Cluster.Outbound.AskAsync<string>(Cluster.Leader, new Request(), caller.Token);
        await caller.CancelAsync();
        await cancelled.Task.WaitAsync(EngineFixture.Timeout);
        Assert.False(call.IsCompleted);

        released.SetResult();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call.WaitAsync(EngineFixture.Timeout));
    }

    [Fact]
    public async Task Rpc_errors_keep_their_status_and_unexpected_exceptions_leak_no_details()
    {
        Cluster.Inbound.HandleUnary<Request, string>((_, _) => throw new RpcException(RpcStatus.PermissionDenied, "No."));
        Assert.Equal(RpcStatus.PermissionDenied, (await FailureAsync()).Status);

        Cluster.Inbound.HandleUnary<Request, string>((_, _) => throw new InvalidOperationException("a secret"));
        var defect = await FailureAsync();
        Assert.Equal(RpcStatus.Internal, defect.Status);
        Assert.DoesNotContain("secret", defect.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Calls_fail_when_their_actor_system_terminates()
    {
        var begun = new TaskCompletionSource();
        Cluster.Inbound.Handle<Request>(NeverAsync);
        var call = FailureAsync();
        await begun.Task.WaitAsync(EngineFixture.Timeout);
        await _engine.RestartAsync();
        Assert.Equal(RpcStatus.Unavailable, (await call).Status);

        async IAsyncEnumerable<object> NeverAsync(Request request, [EnumeratorCancellation] CancellationToken stop)
        {
            begun.SetResult();
            await new TaskCompletionSource().Task.WaitAsync(stop);
            yield break;
        }
    }

    private Task<RpcException> FailureAsync() =>
        Assert.ThrowsAsync<RpcException>(() => Cluster.Outbound.AskAsync<string>(Cluster.Leader, new Request(), default).WaitAsync(EngineFixture.Timeout));

    private sealed record Request : IInternalMessage;
}
