using System.CommandLine;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace models</c> command.</summary>
internal static class ModelsCommand
{
    private const string PriceNote = "Prices are in USDC per million tokens.";

    public static Command Create() =>
        new("models", "Sell language models, and use those of other peers.")
        {
            new ApiCommand<ModelsSell>("sell", "Offer the models of a model server.") { OfferOptions.CreateYes() }
                .With(r => r.Backend, r => r.Models, r => r.PriceIn, r => r.PriceOut, r => r.PriceCached, r => r.Audience, r => r.Concurrency)
                .Option(r => r.BackendKey, "--backend-key-env", "The name of the environment variable that holds the server's API key.", name => ReadKey(name))
                .Runs(SellAsync),
            new ApiCommand<ModelsList>("list", "List the models that this peer sells and can use.").Runs(
                (cli, r) => cli.ShowAsync(r, catalog => PrintCatalog(cli, catalog))
            ),
            new ApiCommand<ModelsRemove>("remove", "Stop selling a model.").Shows(model => $"Stopped selling {model.Name}."),
            new ApiCommand<ModelsCheck>("check", "Compare a model's sellers with a trusted seller, using paid requests.")
                .With(r => r.Seller, r => r.Reference)
                .Shows(checks => Print.Table(checks), checks => checks.Any(check => check.Verdict == "failed")),
        };

    /// <summary>Returns the shell commands that point OpenAI and Anthropic clients at the peer.</summary>
    public static string FormatEnvironment(CommandContext cli, string key)
    {
        var origin = cli.Api.Address.Url.GetLeftPart(UriPartial.Authority);
        return $"export OPENAI_BASE_URL={origin}/v1 OPENAI_API_KEY={key}\nexport ANTHROPIC_BASE_URL={origin} ANTHROPIC_API_KEY={key}";
    }

    private static async Task SellAsync(CommandContext cli, ModelsSell request)
    {
        await OfferOptions.ConfirmAsync(cli, request);
        await cli.ShowAsync(request, sold =>
        {
            PrintSold(sold);
            Print.Lines(string.Join('\n', sold.Select(model => $"{model.Name}: {model.Access}").Prepend(PriceNote)));
        });
    }

    private static void PrintCatalog(CommandContext cli, ModelCatalog catalog)
    {
        if (catalog.Sold.Count > 0)
        {
            PrintSold(catalog.Sold);
        }

        if (catalog.Available.Count == 0)
        {
            Print.Lines("No models are available. Run 'hyperspace models sell' on this peer or on a circle member.");
            Print.Lines("Strangers' models need --model-strangers, and models above --model-max-price are hidden.");
            return;
        }

        Print.Lines("Available to this peer:");
        Print.Table(catalog.Available);
        Print.Lines($"{PriceNote}\nTo use a model, create a token with 'hyperspace token create NAME --scope models', and set these variables:");
        Print.Lines(FormatEnvironment(cli, "KEY"));
    }

    private static void PrintSold(IReadOnlyList<OfferedModel> models)
    {
        Print.Lines("Sold by this peer:");
        Print.Table(
            models,
            x => x.Name,
            x => x.PriceIn,
            x => x.PriceOut,
            x => x.PriceCached,
            x => x.ContextTokens,
            x => x.Audience,
            x => x.Backend,
            x => x.Concurrency
        );
    }

    // The error omits the name, because a user may have passed the key itself.
    private static string ReadKey(string variable) =>
        Environment.GetEnvironmentVariable(variable) is { Length: > 0 } key
            ? key
            : throw CommandException.Usage("The environment variable is not set. Export the key, and pass the variable's name without '$'.");
}
