using System.ComponentModel;
using System.Text;
using Hyperspace.Client;
using Hyperspace.Client.Remoting;

var builder = WebApplication.CreateBuilder(args);
builder.Services.AddScoped<PriceList>();
builder
    .Services.AddHyperspace(builder.Configuration["AkkaAddresses"] is { } addresses ? options => options.UseAkkaRemote(addresses.Split(',')) : null)
    .AddTool("quote", "Quotes the price of proofreading a text.", (QuoteRequest request, PriceList prices) => prices.GetQuote(request), price: 0.0001m)
    .AddWorker("proofread", ProofreadAsync, price: 0.0001m, atOnce: 8);

var app = builder.Build();
app.MapHealthChecks("/readyz");

// The keys make the request safe to repeat, also after a deployment: each text is proofread and paid once.
app.MapPut("/batches/{id}", (string id, string[] texts, HyperspaceClient hyperspace, CancellationToken aborted) => Task.WhenAll(
        texts.Select(
            async (text, i) =>
            {
                var file = await hyperspace.UploadAsync(Encoding.UTF8.GetBytes(text), "draft.txt", cancellationToken: aborted);
                var task = await hyperspace.RunTaskAsync(
                    "proofread",
                    new Draft(file),
                    budget: 0.0001m,
                    idempotencyKey: $"{id}/{i}",
                    cancellationToken: aborted
                );
                return Encoding.UTF8.GetString(await hyperspace.DownloadAsync(task.GetOutput<Proof>().File, aborted));
            }
        )
    ));
app.Run();

static async Task<Proof> ProofreadAsync(Draft draft, TaskContext task, CancellationToken canceled)
{
    var words = Encoding.UTF8.GetString(await task.Client.DownloadAsync(draft.File, canceled)).Split(' ');
    await task.ReportProgressAsync($"Checking {words.Length} words for repetitions.");
    var kept = words.Where((word, i) => i == 0 || word != words[i - 1]).ToList();
    var file = await task.Client.UploadAsync(Encoding.UTF8.GetBytes(string.Join(' ', kept)), "proof.txt", cancellationToken: canceled);
    return new Proof(file, words.Length - kept.Count);
}

public enum Urgency
{
    Normal,
    Express,
}

public sealed record QuoteRequest([Description("The number of words in the text.")] int Words, Urgency Urgency = Urgency.Normal);

public sealed record Quote(decimal Total);

public sealed record Draft(StoredFile File);

public sealed record Proof(StoredFile File, int Corrections);

public sealed class PriceList(IConfiguration settings)
{
    public Quote GetQuote(QuoteRequest request) =>
        request.Words > 0
            ? new Quote(request.Words * settings.GetValue("PricePerWord", 0.02m) * (request.Urgency == Urgency.Express ? 2 : 1))
            : throw new HyperspaceException("The number of words must be positive.");
}
