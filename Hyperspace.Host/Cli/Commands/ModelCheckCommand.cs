using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace models check</c> command.</summary>
internal static class ModelCheckCommand
{
    public static Command Create()
    {
        var name = new Argument<string>("NAME") { Description = "The name of a chat model." };
        var seller = new Option<string?>("--seller") { Description = "Check only the seller with this peer ID (default: up to 8 sellers)." };
        var reference = new Option<string?>("--reference")
        {
            Description = "Trust the seller with this peer ID (default: this peer, or the cheapest circle member or trusted peer).",
        };
        var command = new Command("check", "Compare a model's sellers with a trusted seller, using paid requests.") { name, seller, reference };
        return command.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "models.check",
                    new JsonObject
                    {
                        ["name"] = parsed.GetValue(name),
                        ["seller"] = parsed.GetValue(seller),
                        ["reference"] = parsed.GetValue(reference),
                    },
                    ct
                ),
            result => Print.Table(result, ["seller", "reference", "verdict", "gap", "cost", "reason"]),
            result => result!.AsArray().Any(check => (string?)check!["verdict"] == "failed") ? 1 : 0
        );
    }
}
