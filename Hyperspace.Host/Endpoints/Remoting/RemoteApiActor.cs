using System.Text.Json;
using Akka.Actor;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Records;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Endpoints.Remoting;

/// <summary>
/// Serves requests from other actor systems by calling the local API's methods. The reply is the method's response, or a <see cref="RequestRefused"/> on
/// failure.
/// </summary>
internal sealed partial class RemoteApiActor : HandlerActor
{
    /// <summary>The actor's name. Remote clients address the actor as <c>/user/peer</c>.</summary>
    public const string Name = "peer";

    /// <summary>The maximum number of concurrent requests.</summary>
    public const int MaxConcurrentRequests = 1024;

    private readonly Lazy<Dictionary<MessageDescriptor, (ApiMethod Method, MessageDescriptor Answer)>> _methods;
    private readonly CancellationTokenSource _stopped = new();
    private readonly PeerHealth _health;
    private readonly ILogger _logger;
    private int _running;

    public RemoteApiActor(Lazy<JsonRpcDispatcher> api, PeerHealth health, ILogger logger)
    {
        _health = health;
        _logger = logger;
        _methods = new(() =>
        {
            var methods = api.Value.Methods.ToDictionary(method => method.Name);
            return RemoteMessages.All.ToDictionary(message => message.Request, message => (methods[message.Method], message.Answer));
        });
        Receive<IMessage>(Serve);
        Receive<RequestCompleted>(completed =>
        {
            _running--;
            completed.ReplyTo.Tell(completed.Response);
        });
    }

    protected override void PostStop()
    {
        _stopped.Cancel();
        _stopped.Dispose();
    }

    private void Serve(IMessage request)
    {
        if (!_health.HasStarted)
        {
            Sender.Tell(
                new RequestRefused
                {
                    Code = ErrorCodes.PeerUnreachable,
                    Message = "The peer is still starting. Try again shortly.",
                    IsStarting = true,
                }
            );
            return;
        }

        if (_running >= MaxConcurrentRequests)
        {
            Sender.Tell(
                new RequestRefused
                {
                    Code = ErrorCodes.RateLimited,
                    Message = $"Too many concurrent requests; the maximum is {MaxConcurrentRequests}. Try again shortly.",
                }
            );
            return;
        }

        _running++;
        var sender = Sender;
        ExecuteAsync(request, sender.Path.Address.System, _stopped.Token).PipeTo(Self, success: response => new RequestCompleted(sender, response));
    }

    private async Task<IMessage> ExecuteAsync(IMessage request, string system, CancellationToken cancellationToken)
    {
        var (method, response) = _methods.Value[request.Descriptor];
        try
        {
            var parameters = JsonSerializer.SerializeToElement(RemoteMessages.ToJson(request));
            RequestScope.Begin(ApiCaller.Anonymous with { Reader = LocalReader.ForToken($"akka/{system}", isCodingAgent: false) });
            RequestScope.Begin(method, parameters);
            return RemoteMessages.FromJson(response, StrictJson.ParseNode(await method.CallAsync(parameters, null, cancellationToken))!);
        }
        catch (JsonException e)
        {
            return new RequestRefused
            {
                Code = ErrorCodes.InvalidParams,
                Message = $"A JSON field of {request.Descriptor.Name} contains invalid JSON: {e.Message}",
            };
        }
        catch (JsonRpcException e)
        {
            return new RequestRefused { Code = e.StableCode ?? ErrorCodes.InvalidParams, Message = e.Message };
        }
        catch (Exception e)
        {
            // Log the full exception, but return no internal details to the client.
            LogUnhandledException(e, request.Descriptor.Name);
            return new RequestRefused { Code = ErrorCodes.Internal, Message = "Internal error. See the peer's log for details." };
        }
    }

    [LoggerMessage(EventId = 4010, Level = LogLevel.Error, Message = "Unhandled exception in remote request {Name}")]
    private partial void LogUnhandledException(Exception e, string name);

    private sealed record RequestCompleted(IActorRef ReplyTo, IMessage Response);
}
