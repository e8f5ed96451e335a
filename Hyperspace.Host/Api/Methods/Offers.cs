using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Tools.Shop;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Reads and describes the audience for every API method that offers a tool, worker, agent, skill or model.</summary>
internal static class Offers
{
    private const string HowToPublish = "To publish it, offer it again with the audience 'public' (--audience public).";

    /// <summary>The offers that the current caller manages: its own for a provider token, and otherwise all.</summary>
    public static ProviderFilter OfCaller => new(RequestScope.Caller.ProviderId);

    /// <summary>Resolves the <c>audience</c> parameter of an offer.</summary>
    public static OfferAudience ResolveAudience(IPeerDirectory directory, string? name)
    {
        var audience = directory.ResolveAudience(name);
        return name is null ? new OfferAudience(null, audience) : new OfferAudience(audience);
    }

    /// <summary>Returns the <c>access</c> field of a priced offer, which also states why HTTP 402 clients cannot buy it.</summary>
    public static string DescribeAccess(this IPeerDirectory directory, Audience audience, IEnumerable<SalesProblem> problems) =>
        string.Join(' ', problems.Select(problem => $"Warning: {problem}").Prepend(directory.DescribeAccess(audience)));

    /// <summary>Returns the <c>access</c> field of a result, which states who can use the offer and how to publish it.</summary>
    public static string DescribeAccess(this IPeerDirectory directory, Audience audience)
    {
        if (audience.IsPublic)
        {
            return "Anyone on the network can use this offer.";
        }

        if (directory.FindCircle(audience) is { } circle)
        {
            return $"Only members of circle '{circle.Name}' can use this offer. {HowToPublish}";
        }

        // A replacement inherits a private audience, although a new offer would go to the circle.
        var team = directory.FindCircle(directory.ResolveAudience(name: null));
        var howToShare = team is null ? "" : $"To share it with your circle, repeat the command with --audience {team.Name}. ";
        return $"Only this peer can use this offer. {howToShare}{HowToPublish}";
    }
}
