namespace Hyperspace.Actors.Runtime.Common;

/// <summary>A part of the peer that has its own actor hierarchy, at <c>/user/NAME</c>, and its own line in the health report.</summary>
public enum Component
{
    /// <summary>The journal that the components share, and the retention of old data.</summary>
    Storage,

    /// <summary>The membership and messaging of a peer's processes. A single-process peer has no such root.</summary>
    Cluster,

    /// <summary>Gossip and the bootstrap connections.</summary>
    Transport,

    /// <summary>The store and the exchange of signed records.</summary>
    Records,

    /// <summary>Circles and trust settings.</summary>
    Circles,

    /// <summary>Sessions, with their budgets and guards.</summary>
    Sessions,

    /// <summary>Channels, HTTP 402, the ledger and chain transactions.</summary>
    Payments,

    /// <summary>Ratings of providers and trust in authors.</summary>
    Reputation,

    /// <summary>The search and ranking of capabilities.</summary>
    Matrix,

    /// <summary>The registration, discovery, invocation and sale of tools.</summary>
    Tools,

    /// <summary>The models that the peer sells.</summary>
    Models,

    /// <summary>Runs, lessons and playbooks.</summary>
    Learning,

    /// <summary>Agent Skills and their installation.</summary>
    Skills,

    /// <summary>Replicated notes.</summary>
    Memory,

    /// <summary>Delegated tasks and their workers.</summary>
    Tasks,

    /// <summary>The tokens and subscriptions of the local API's clients.</summary>
    Api,
}

/// <summary>Extension methods for <see cref="Component"/>.</summary>
public static class ComponentExtensions
{
    /// <summary>Returns the name that identifies a component in actor paths and in the health report.</summary>
    public static string GetName(this Component component) => component.ToString().ToLowerInvariant();
}
