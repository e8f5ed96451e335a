using System.Buffers;
using System.IO.Pipelines;
using Akka.Hosting;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Learning.Followers;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Host.Endpoints.RemoteAgents;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Yarp.ReverseProxy.Forwarder;

namespace Hyperspace.Host.Process;

/// <summary>Handles a follower's <see cref="RemoteListener"/>. It serves the calls of every run, and forwards all others to the leader.</summary>
internal sealed class FollowerListener : IDisposable
{
    private const int MaxRoutineBytes = 256 * 1024;

    private readonly FollowerAgents _agents;
    private readonly JsonRpcDispatcher _dispatcher;
    private readonly LeaderProxy _leader;

    public FollowerListener(
        FollowerAgents agents,
        IReadOnlyActorRegistry registry,
        IPeerDirectory directory,
        IHttpForwarder proxy,
        PeerOptions options,
        ILogger<JsonRpcDispatcher> logger
    )
    {
        var backend = new AgentBackend(() => agents.For(RequestScope.Caller.Pass!), directory, registry);
        var methods = new EveryRunMethods(backend, directory, () => RequestScope.Caller.Pass!.Warnings).All();
        _agents = agents;
        _dispatcher = new(
            methods.Select(method => method.ConfinedBy((request, _) => Task.FromResult(TenantAccess.ConfineTaskType(request, RequestScope.Caller.Grant!)))),
            logger,
            options
        );
        _leader = new(proxy, agents.ConnectToLeaderAsync);
    }

    /// <summary>Serves a request. The leader rejects an invalid one, so that all processes answer alike.</summary>
    public Task ServeAsync(HttpContext context, RemoteLimiter limiter)
    {
        if (context.Request.Path != "/rpc" || !HttpMethods.IsPost(context.Request.Method))
        {
            return AdmitAsync(context, limiter, _ => ForwardAsync(context));
        }

        // A known token's small request needs only the check after its body, which spares a round trip to the leader.
        var isRoutine = context.Request.ContentLength <= MaxRoutineBytes && _agents.WasAdmitted(RemoteListener.GetSecret(context.Request));
        return isRoutine ? ReadAsync() : AdmitAsync(context, limiter, _ => ReadAsync());

        // The pass must be newer than the body. A slow sender could otherwise outlast a revocation.
        Task ReadAsync() => ApiServer.ReadCallAsync(context, call =>
            {
                context.Request.Body = PipeReader.Create(new ReadOnlySequence<byte>(call)).AsStream();
                return AdmitAsync(context, limiter, pass => ServeCallAsync(context, pass, call));
            });
    }

    public void Dispose() => _leader.Dispose();

    private async Task AdmitAsync(HttpContext context, RemoteLimiter limiter, Func<AgentPass, Task> serve)
    {
        if (RemoteListener.GetSecret(context.Request) is not { Length: > 0 } secret || RemoteListener.IsUnencrypted(context.Request))
        {
            await ForwardHeadersAsync(context);
            return;
        }

        var admitted = await _agents.AdmitAsync(secret);
        if (admitted.Value is not { } pass)
        {
            await (admitted.Refusal!.Code == ErrorCodes.OperationDenied ? ForwardHeadersAsync(context) : LeaderProxy.RejectAsync(context));
            return;
        }

        await RemoteListener.LimitAsync(context, limiter, pass.TokenId, () => serve(pass));
    }

    private async Task ServeCallAsync(HttpContext context, AgentPass pass, ReadOnlyMemory<byte> call)
    {
        var name = CallScanner.FindMethod(call.Span);

        // Only the leader knows the run of a model provider's response. An ID in a run's format reaches it if the store has no such run.
        var namesResponse = name == "learning.feedback" && !RunMethods.RunIdFormat.IsValid(CallScanner.FindString(call.Span, "runId"u8, depth: 2));
        if (namesResponse || pass.Scope is null || !_dispatcher.Methods.Any(method => method.Name == name))
        {
            await (pass.Scope is null ? RemoteListener.LimitServiceAsync(context, call, () => ForwardAsync(context)) : ForwardAsync(context));
            return;
        }

        context.Response.Headers.CacheControl = "no-store";
        RequestScope.Begin(new(TokenScope.Remote, pass.Scope.Audience, pass.TokenId) { Grant = new(pass.Scope.TaskTypes!, []), Pass = pass });
        await ApiServer.DispatchAsync(context, _dispatcher, call, context.RequestAborted);
    }

    // No route reads the body of a request without a valid token.
    private Task ForwardHeadersAsync(HttpContext context)
    {
        context.Request.Body = Stream.Null;
        context.Request.ContentLength = 0;
        context.Request.Headers.TransferEncoding = default;
        context.Request.Headers.Expect = default;
        return ForwardAsync(context);
    }

    private Task ForwardAsync(HttpContext context) => _leader.ForwardAsync(context, mayUpload: context.Features.Get<RemoteLimiter.Admission>() is not null);
}
