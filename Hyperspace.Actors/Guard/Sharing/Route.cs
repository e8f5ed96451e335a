namespace Hyperspace.Actors.Guard.Sharing;

/// <summary>The ways in which data leaves a peer. Each member states the meaning of <see cref="Route.Name"/>.</summary>
internal enum Medium
{
    /// <summary>A gossip message. The name is the topic.</summary>
    Gossip,

    /// <summary>A gossip subscription. The name is the topic.</summary>
    Subscription,

    /// <summary>A circle record. The name is the envelope type.</summary>
    Circle,

    /// <summary>A record that is published to the index. The name is the envelope type.</summary>
    Index,

    /// <summary>An RPC request. The name is the method.</summary>
    Request,

    /// <summary>A lesson that a task carried to a worker. The name is the lesson's summary.</summary>
    TaskLesson,

    /// <summary>An RPC response. The name is the method.</summary>
    Response,

    /// <summary>An HTTP request. The name is the method and the path.</summary>
    HttpRequest,

    /// <summary>An HTTP request with a payment. The name is the method and the path.</summary>
    HttpPayment,

    /// <summary>An HTTP response to a buyer. The name is empty.</summary>
    HttpSale,
}

/// <summary>The key under which outbound messages are counted.</summary>
internal readonly record struct Route(Medium Medium, string Name, Recipient To);

/// <summary>An outbound message that has not been summarized yet.</summary>
/// <param name="Route">The message's route.</param>
/// <param name="At">The time at which the message was sent.</param>
/// <param name="Payload">The message.</param>
/// <param name="Request">For a response, the request that it answers.</param>
internal sealed record OutboundMessage(Route Route, DateTimeOffset At, ReadOnlyMemory<byte> Payload, ReadOnlyMemory<byte> Request);
