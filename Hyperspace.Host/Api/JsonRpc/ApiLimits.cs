namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>How much one client of the local API may ask for.</summary>
internal static class ApiLimits
{
    /// <summary>Largest request, over HTTP and WebSocket: it is read whole before it is looked at.</summary>
    public const int RequestBytes = 4 * 1024 * 1024;

    /// <summary>Calls in a batch: they run side by side.</summary>
    public const int BatchCalls = 256;

    /// <summary>Topics that one client is subscribed to.</summary>
    public const int Subscriptions = 256;

    /// <summary>Calls of one WebSocket that run at once, with those whose answers have not left yet; further ones wait unread.</summary>
    public const int ConcurrentCalls = 64;

    /// <summary>Messages that wait for one slow reader: beyond them notifications are dropped, and answers wait.</summary>
    public const int QueuedMessages = 1024;

    /// <summary>Largest message of another actor system: as large as a request over HTTP.</summary>
    public const int RemoteFrameBytes = 4 * 1024 * 1024;
}
