using System.Text.Json;
using Akka.Actor;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Endpoints.Remoting;

/// <summary>Serves the requests of other actor systems as the local API does, each with its answer or a <see cref="RequestRefused"/>.</summary>
internal sealed partial class RemoteApiActor : HandlerActor
{
    /// <summary>Its name: others find it at <c>/user/peer</c>.</summary>
    public const string Name = "peer";

    /// <summary>Requests that are served at once.</summary>
    public const int MaxRunning = 1024;

    private readonly Dictionary<MessageDescriptor, (ApiMethod Method, MessageDescriptor Answer)> _methods;
    private readonly CancellationTokenSource _stopped = new();
    private readonly PeerHealth _health;
    private readonly ILogger _logger;
    private int _running;

    public RemoteApiActor(JsonRpcDispatcher api, PeerHealth health, ILogger logger)
    {
        (_health, _logger) = (health, logger);
        var methods = api.Methods.ToDictionary(method => method.Name);
        _methods = RemoteMessages.All.ToDictionary(message => message.Request, message => (methods[message.Method], message.Answer));
        Receive<IMessage>(Serve);
        Receive<Served>(served =>
        {
            _running--;
            served.To.Tell(served.Answer);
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
            Sender.Tell(new RequestRefused { Code = ErrorCodes.PeerUnreachable, Message = "The peer is starting; try again in a moment." });
            return;
        }

        if (_running >= MaxRunning)
        {
            Sender.Tell(
                new RequestRefused { Code = ErrorCodes.RateLimited, Message = $"The peer serves {MaxRunning} requests already; ask again in a moment." }
            );
            return;
        }

        _running++;
        var sender = Sender;
        AnswerAsync(request, _stopped.Token).PipeTo(Self, success: answer => new Served(sender, answer));
    }

    private async Task<IMessage> AnswerAsync(IMessage request, CancellationToken cancellationToken)
    {
        var (method, answer) = _methods[request.Descriptor];
        try
        {
            var parameters = JsonSerializer.SerializeToElement(RemoteMessages.ToJson(request));
            return RemoteMessages.FromJson(answer, StrictJson.ParseNode(await method.CallAsync(parameters, null, cancellationToken))!);
        }
        catch (JsonException e)
        {
            return new RequestRefused
            {
                Code = ErrorCodes.InvalidParams,
                Message = $"A field of {request.Descriptor.Name} that must be JSON is not: {e.Message}",
            };
        }
        catch (JsonRpcException e)
        {
            return new RequestRefused { Code = e.StableCode ?? ErrorCodes.InvalidParams, Message = e.Message };
        }
        catch (Exception e)
        {
            // A defect is logged whole and told without its inside.
            LogDefect(e, request.Descriptor.Name);
            return new RequestRefused { Code = ErrorCodes.Internal, Message = "The peer failed on this request; its log says more." };
        }
    }

    [LoggerMessage(EventId = 4010, Level = LogLevel.Error, Message = "The request {Name} of another actor system failed")]
    private partial void LogDefect(Exception e, string name);

    private sealed record Served(IActorRef To, IMessage Answer);
}
