using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Help;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace models</c> command.</summary>
internal static class ModelsCommand
{
    private const string PriceNote = "Prices are in USDC per million tokens.";

    private static readonly string[] OfferColumns = ["name", "priceIn", "priceOut", "priceCached", "contextTokens"];

    public static Command Create() =>
        new("models", "Sell language models, and use those of other peers.") { Sell(), List(), Remove(), ModelCheckCommand.Create() };

    private static Command Sell()
    {
        var backend = new Option<string?>("--backend")
        {
            Description = "The URL of an Ollama, llama.cpp, vLLM or other OpenAI-compatible server (default: detect the servers on this machine).",
        };
        var keyVariable = new Option<string?>("--backend-key-env") { Description = "The name of the environment variable that holds the server's API key." };
        var models = new Option<string[]>("--model") { Description = "A model to sell. Can be repeated (default: all of the server's models)." };
        var input = CreateAmountOption("--price-in", "The price of input tokens, in USDC per million. The other prices require it (default: free).");
        var output = CreateAmountOption("--price-out", "The price of output tokens, in USDC per million (default: the input price).");
        var cached = CreateAmountOption("--price-cached", "The price of cached input tokens, in USDC per million (default: the input price).");
        var (audience, yes) = (OfferOptions.CreateAudience(), OfferOptions.CreateYes());
        var concurrency = new Option<int?>("--concurrency")
        {
            Description = "The maximum number of concurrent requests to the server (default: the number that the server reports).",
        };
        var command = new Command("sell", "Offer the models of a model server.")
        {
            backend,
            keyVariable,
            models,
            input,
            output,
            cached,
            audience,
            concurrency,
            yes,
        };
        return command.WithApiCall(
            async (parsed, client, ct) =>
            {
                var request = new JsonObject
                {
                    ["backend"] = parsed.GetValue(backend),
                    ["backendKey"] = parsed.GetValue(keyVariable) is { } variable ? ReadKey(variable) : null,
                    ["models"] = ToolsCommand.ToJsonArray(parsed.GetValue(models) ?? []),
                    ["priceIn"] = parsed.GetValue(input),
                    ["priceOut"] = parsed.GetValue(output),
                    ["priceCached"] = parsed.GetValue(cached),
                    ["audience"] = parsed.GetValue(audience),
                    ["concurrency"] = parsed.GetValue(concurrency),
                };
                return await client.CallAsync("models.sell", await OfferOptions.ConfirmAsync(parsed.GetValue(yes), request, ct), ct);
            },
            sold =>
            {
                PrintSold(sold);
                Print.Lines(PriceNote);
                Print.Lines(string.Join('\n', sold!.AsArray().Select(model => $"{model!["name"]}: {model["access"]}")));
            }
        );
    }

    private static Command List() =>
        new Command("list", "List the models that this peer sells and can use.").WithApiCall(
            (_, client, ct) => client.CallAsync("models.list", null, ct),
            (parsed, catalog) =>
            {
                if (catalog!["sold"]!.AsArray().Count > 0)
                {
                    PrintSold(catalog["sold"]);
                }

                if (catalog["available"]!.AsArray().Count == 0)
                {
                    Print.Lines(
                        "No models are available. Run 'hyperspace models sell' on this peer or on a circle member. "
                            + "Strangers' models need --model-strangers, and models above --model-max-price are hidden."
                    );
                    return;
                }

                Print.Lines("Available to this peer:");
                Print.Table(catalog["available"], [.. OfferColumns, "features", "seller", "trust"]);
                Print.Lines($"{PriceNote}\nTo use a model, create a token with 'hyperspace token create NAME --scope models', and set these variables:");
                PrintEnvironment(parsed, "KEY");
            }
        );

    private static Command Remove()
    {
        var name = new Argument<string>("NAME") { Description = ApiHelp.For<ModelsRemove>(nameof(ModelsRemove.Name)) };
        return new Command("remove", "Stop selling a model.") { name }.WithApiCall(
            (parsed, client, ct) => client.CallAsync("models.remove", new JsonObject { ["name"] = parsed.GetValue(name) }, ct),
            model => Print.Lines($"Stopped selling {model!["name"]}.")
        );
    }

    public static Option<string?> CreateAmountOption(string name, string description)
    {
        var option = new Option<string?>(name) { Description = description };
        option.Validators.Add(r => ClientCommands.ValidateAmount(r, r.GetValueOrDefault<string>()));
        return option;
    }

    // The error omits the name, because a user may have passed the key itself.
    private static string ReadKey(string variable) =>
        Environment.GetEnvironmentVariable(variable) is { Length: > 0 } key
            ? key
            : throw CommandException.Usage("--backend-key-env: the environment variable is not set. Export the key, and pass the variable's name without '$'.");

    private static void PrintSold(JsonNode? models)
    {
        Print.Lines("Sold by this peer:");
        Print.Table(models, [.. OfferColumns, "audience", "backend", "concurrency"]);
    }

    public static void PrintEnvironment(ParseResult parsed, string key)
    {
        var origin = PeerLocation.Read(parsed.GetValue(CommonOptions.Data)!.FullName)?.Url.GetLeftPart(UriPartial.Authority);
        Print.Lines($"export OPENAI_BASE_URL={origin}/v1 OPENAI_API_KEY={key}\nexport ANTHROPIC_BASE_URL={origin} ANTHROPIC_API_KEY={key}");
    }
}
