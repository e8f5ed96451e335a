using Hyperspace.Actors.Runtime.Models;

namespace Hyperspace.Actors.Inference.Common;

/// <summary>Decides what a provider's fault means for routing, for forwarded and translated requests alike.</summary>
public static class ModelFaults
{
    /// <summary>Returns whether a fault describes the provider instead of the request. With status 429, even a size is the account's limit.</summary>
    public static bool IsProviders(this ProviderFault fault) => fault is { Kind: FaultKind.Account or FaultKind.Busy or FaultKind.Outage } or { Status: 429 };

    /// <summary>Returns whether later requests go to other providers too. A denial, a conflict or a fault without a status can concern one request.</summary>
    public static bool DivertsRequests(this ProviderFault fault) => fault.IsProviders() && fault.Status is not (0 or 401 or 403 or 409);
}
