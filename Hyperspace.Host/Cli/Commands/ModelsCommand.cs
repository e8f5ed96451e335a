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
        new Table<AvailableModel>()
            .Label("MODEL", model => model.Name)
            .Label("SELLER", model => PeerNames.Replace(model.Seller))
            .Label("FROM", model => model.Trust)
            .Number("INPUT", model => model.PriceIn)
            .Number("OUTPUT", model => model.PriceOut)
            .Number("CACHED", model => model.PriceCached)
            .Number("CONTEXT", model => model.ContextTokens)
            .Optional("FEATURES", model => model.Features)
            .Print(catalog.Available);
        Terminal.Out.WriteLine();
        Print.Lines($"{PriceNote}\nTo use a model, create a token with 'hyperspace token create NAME --scope models', and set these variables:");
        Print.Verbatim(FormatEnvironment(cli, "KEY"));
    }

    private static void PrintSold(IReadOnlyList<OfferedModel> models)
    {
        Print.Lines("Sold by this peer:");
        new Table<OfferedModel>()
            .Label("MODEL", model => model.Name)
            .Label("AUDIENCE", model => model.Audience)
            .Number("INPUT", model => model.PriceIn)
            .Number("OUTPUT", model => model.PriceOut)
            .Number("CACHED", model => model.PriceCached)
            .Number("CONTEXT", model => model.ContextTokens)
            .Optional("BACKEND", model => model.Backend)
            .Optional("CONCURRENCY", model => model.Concurrency)
            .Print(models);
        Terminal.Out.WriteLine();
    }

    // The error omits the name, because a user may have passed the key itself.
    private static string ReadKey(string variable)
    {
        if (Terminal.GetVariable(variable) is not { Length: > 0 } key)
        {
            throw CommandException.Usage("The environment variable is not set. Export the key, and pass the variable's name without '$'.");
        }

        return key;
    }
}
