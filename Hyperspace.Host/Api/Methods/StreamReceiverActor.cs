using Akka.Actor;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Receives a tool's token stream for one local API call, and stops when the call ends.</summary>
internal sealed class StreamReceiverActor : HandlerActor
{
    private static readonly Refusal Stopped = new(ErrorCodes.RateLimited, "The client stopped accepting tokens.");

    /// <param name="tools">The tool registry.</param>
    /// <param name="stream">The stream command to send to the registry.</param>
    /// <param name="onTokens">Receives the tokens in order while the provider waits for the acknowledgment. Returning false ends the stream.</param>
    /// <param name="completion">Completed with the stream's final result.</param>
    public StreamReceiverActor(IActorRef tools, ToolCommands.Stream stream, Func<StreamedTokens, Task<bool>> onTokens, TaskCompletionSource<object> completion)
    {
        Receive<StreamedTokens>(tokens =>
        {
            var provider = Sender;
            onTokens(tokens).PipeTo(provider, success: isAccepted => isAccepted ? TokensAcknowledged.Instance : Stopped);
        });
        ReceiveAny(result =>
        {
            completion.TrySetResult(result);
            Context.Stop(Self);
        });
        tools.Tell(stream);
    }
}
