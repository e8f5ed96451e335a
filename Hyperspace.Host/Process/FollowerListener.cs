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
        var confined = methods.Select(method =>
            method.ConfinedBy((request, _) => Task.FromResult(TenantAccess.ConfineTaskType(request, RequestScope.Caller.Grant!)))
        );
        _agents = agents;
        _dispatcher = new(confined, logger, options);
        _leader = new(proxy, agents.ConnectToLeaderAsync);
    }

    /// <summary>Serves a request. The leader rejects an invalid one, so that all processes answer alike.</summary>
    public Task ServeAsync(HttpContext context, RemoteLimiter limiter)
    {
        var isRpcCall = context.Request.Path == "/rpc" && HttpMethods.IsPost(context.Request.Method);
        if (!isRpcCall)
        {
            return AdmitAsync(context, limiter, _ => ForwardAsync(context));
        }

        // A known token's small request needs only the check after its body, which spares a round trip to the leader.
        var isRoutine = context.Request.ContentLength <= MaxRoutineBytes && _agents.WasAdmitted(RemoteListener.GetSecret(context.Request));
        if (isRoutine)
        {
            return ReadAndServeCallAsync(context, limiter);
        }

        // The token of any other request is also checked first, so that the body is not read if the token is invalid.
        return AdmitAsync(context, limiter, _ => ReadAndServeCallAsync(context, limiter));
    }

    public void Dispose() => _leader.Dispose();

    private Task ReadAndServeCallAsync(HttpContext context, RemoteLimiter limiter)
    {
        return ApiServer.ReadCallAsync(context, AdmitAndServeAsync);

        Task AdmitAndServeAsync(ReadOnlyMemory<byte> call)
        {
            // Reading has consumed the body, which a forwarded call needs again.
            context.Request.Body = PipeReader.Create(new ReadOnlySequence<byte>(call)).AsStream();

            // The token is checked after the body has arrived. A slow sender could otherwise outlast a revocation.
            return AdmitAsync(context, limiter, pass => ServeCallAsync(context, pass, call));
        }
    }

    /// <summary>Asks the leader whether the request's token is valid. If it is, calls <paramref name="serve"/> within the token's limits.</summary>
    private async Task AdmitAsync(HttpContext context, RemoteLimiter limiter, Func<AgentPass, Task> serve)
    {
        var secret = RemoteListener.GetSecret(context.Request);
        if (secret is not { Length: > 0 } || RemoteListener.IsUnencrypted(context.Request))
        {
            await ForwardHeadersAsync(context);
            return;
        }

        var admitted = await _agents.AdmitAsync(secret);
        if (admitted.Value is { } pass)
        {
            await RemoteListener.LimitAsync(context, limiter, pass.TokenId, () => serve(pass));
        }
        else if (admitted.Refusal!.Code == ErrorCodes.OperationDenied)
        {
            // The leader rejects an invalid token itself.
            await ForwardHeadersAsync(context);
        }
        else
        {
            await LeaderProxy.RejectAsync(context);
        }
    }

    /// <summary>Serves an admitted call in this process if it can, and otherwise forwards it to the leader.</summary>
    private async Task ServeCallAsync(HttpContext context, AgentPass pass, ReadOnlyMemory<byte> call)
    {
        var name = CallScanner.FindMethod(call.Span);

        // Only the leader knows the run of a model provider's response. An ID in a run's format reaches it if the store has no such run.
        var ratesModelResponse = name == "learning.feedback" && !RunMethods.RunIdFormat.IsValid(CallScanner.FindString(call.Span, "runId"u8, depth: 2));

        // Only the leader serves a token without a scope.
        if (pass.Scope is null)
        {
            await RemoteListener.LimitServiceAsync(context, call, () => ForwardAsync(context));
            return;
        }

        var isServedHere = !ratesModelResponse && _dispatcher.Methods.Any(method => method.Name == name);
        if (!isServedHere)
        {
            await ForwardAsync(context);
            return;
        }

        context.Response.Headers.CacheControl = "no-store";
        RequestScope.Begin(new(TokenScope.Remote, pass.Scope.Audience, pass.TokenId) { Grant = new(pass.Scope.TaskTypes!, []), Pass = pass });
        await ApiServer.DispatchAsync(context, _dispatcher, call, context.RequestAborted);
    }

    /// <summary>Forwards a request without its body, which no route reads unless the token is valid.</summary>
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
