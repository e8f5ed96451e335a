using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace reputation</c> and <c>hyperspace rate</c> commands.</summary>
internal static class RatingCommands
{
    public static IEnumerable<Command> All() => [Reputation(), Rate()];

    private static Command Reputation()
    {
        var peer = new Argument<string>("PEER") { Description = "The peer ID." };
        return new Command("reputation", "Show a peer's reputation and the reasons for it.") { peer }.WithApiCall(
            (parsed, client, ct) => client.CallAsync("reputation.explain", new JsonObject { ["peerId"] = parsed.GetValue(peer) }, ct),
            PrintReputation
        );
    }

    private static Command Rate()
    {
        var value = new Argument<double>("VALUE")
        {
            Description = "The rating, from -1 (bad) to 1 (good).",
            CustomParser = parsed => ParseNumber(parsed.Tokens[0].Value),
        };
        value.Validators.Add(r =>
        {
            if (ParseNumber(r.Tokens[0].Value) is not (>= -1 and <= 1))
            {
                r.AddError("VALUE must be a number from -1 (bad) to 1 (good).");
            }
        });
        var peer = new Option<string?>("--peer") { Description = "Rate the peer with this ID." };
        var session = new Option<string?>("--session") { Description = "Rate the peers that were paid in this session." };
        var request = new Option<string?>("--request") { Description = "The request ID on the receipt of a paid call. Rates the peer that served that call." };
        var command = new Command(
            "rate",
            "Rate a peer's service. Requires one of --peer, --session or --request. "
                + "A rating with a payment receipt is shared: with the circle if the provider is a member, and otherwise publicly."
        )
        {
            value,
            peer,
            session,
            request,
        };
        command.Validators.Add(r =>
        {
            if (new[] { peer, session, request }.Count(option => r.GetResult(option) is not null) != 1)
            {
                r.AddError("Specify exactly one of --peer, --session or --request.");
            }
        });
        return command.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "reputation.rate",
                    new JsonObject
                    {
                        ["peerId"] = parsed.GetValue(peer),
                        ["sessionId"] = parsed.GetValue(session),
                        ["requestId"] = parsed.GetValue(request),
                        ["value"] = parsed.GetValue(value),
                    },
                    ct
                ),
            Print.Fields
        );
    }

    // Always use a decimal point, as in JSON, regardless of the shell's locale.
    private static double ParseNumber(string text) =>
        double.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out var number) ? number : double.NaN;

    private static void PrintReputation(JsonNode? view)
    {
        var reasons = view!["reasons"];
        view.AsObject().Remove("reasons");
        Print.Fields(view);
        Print.Table(reasons, ["kind", "for", "against", "text"]);
    }
}
