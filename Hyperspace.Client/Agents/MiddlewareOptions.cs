namespace Hyperspace.Client.Agents;

/// <summary>Options for a <see cref="HyperspaceMiddleware"/>. Its limits apply to all of its runs together. By default, there are none.</summary>
public sealed record MiddlewareOptions
{
    /// <summary>The client of the peer, which the caller disposes. Defaults to a new client of the local peer.</summary>
    public IHyperspaceApi? Client { get; init; }

    /// <summary>The kind of task that the agent does, such as "support". Without it, there is no feedback, and only lessons about tools apply.</summary>
    public string TaskType { get; init; } = "general";

    /// <summary>The maximum cost of model calls and paid tools, in USDC. It requires <see cref="Price"/>.</summary>
    public decimal? Budget { get; init; }

    /// <summary>The maximum number of input and output tokens.</summary>
    public long? MaxTokens { get; init; }

    /// <summary>The model's prices, in USDC per million tokens.</summary>
    public (decimal Input, decimal Output)? Price { get; init; }

    /// <summary>A session whose limits apply instead of <see cref="Budget"/> and <see cref="MaxTokens"/>. Several processes can share it.</summary>
    public string? SessionId { get; init; }

    /// <summary>Whether the agent's model derives lessons from its runs, in the background. The default is true.</summary>
    public bool Reflect { get; init; } = true;

    /// <summary>The maximum time that a model call waits for the peer. The default is 800 milliseconds.</summary>
    public TimeSpan MaxWait { get; init; } = TimeSpan.FromMilliseconds(800);

    /// <summary>Receives each warning once, and one for each outage. By default, warnings are written to standard error.</summary>
    public Action<string> OnWarning { get; init; } = Console.Error.WriteLine;

#pragma warning disable RS0030 // The client waits for another process.
    /// <summary>The clock for timeouts. Defaults to the system clock.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;
#pragma warning restore RS0030
}
