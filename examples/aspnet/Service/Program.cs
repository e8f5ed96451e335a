using System.ComponentModel;
using System.Text;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Client.Remoting;

var builder = WebApplication.CreateBuilder(args);
builder.Services.AddScoped<PriceList>();
builder
    .Services.AddHyperspace(builder.Configuration["AkkaAddresses"] is { } addresses ? options => options.UseAkkaRemote(addresses.Split(',')) : null)
    .AddTool("quote", "Quotes the price of proofreading a text.", (QuoteRequest request, PriceList prices) => prices.GetQuote(request), price: 0.0001m)
    .AddWorker("proofread", ProofreadAsync, price: 0.0001m, atOnce: 8);

var app = builder.Build();
app.MapHealthChecks("/readyz");

// A batch is a session. The keys make the request safe to repeat, also after a deployment: each text is proofread and paid once.
app.MapPut("/batches/{id}", async (string id, string[] texts, HyperspaceClient hyperspace) =>
{
    var session = await GetSessionAsync(hyperspace, id);
    var plan = new TaskPlan([new("proofread", "proofread"), new("review", Approval: "Publish this text?", Input: TaskStep.From("proofread"))]);
    return await Task.WhenAll(texts.Select(SubmitAsync));

    async Task<Job> SubmitAsync(string text, int index)
    {
        var draft = new Draft(await hyperspace.UploadAsync(Encoding.UTF8.GetBytes(text), "draft.txt"));
        var task = await hyperspace.CallAsync(new RecursiveRun(draft, Plan: plan, SessionId: session.Id, IdempotencyKey: $"{id}/{index}"));
        return await DescribeAsync(hyperspace, task);
    }
});

// The answer "yes" or "no" also decides an approval.
app.MapPost("/tasks/{id}", async (string id, string answer, HyperspaceClient hyperspace) =>
    await DescribeAsync(hyperspace, await hyperspace.CallAsync(new RecursiveAnswer(id, answer)))
);

app.MapDelete("/batches/{id}", async (string id, HyperspaceClient hyperspace) =>
{
    var session = await GetSessionAsync(hyperspace, id);
    return (await hyperspace.CallAsync(new StateCancel(session.Id))).Budget;
});
app.Run();

static Task<Session> GetSessionAsync(HyperspaceClient hyperspace, string batch) => hyperspace.CallAsync(new StateBegin(Budget: 0.1m, IdempotencyKey: batch));

static async Task<Job> DescribeAsync(HyperspaceClient hyperspace, TaskResult task)
{
    var proof = task.Steps[0].Status == "completed" ? await hyperspace.DownloadAsync(task.GetOutput<Proof>("proofread").File) : null;
    return new Job(task.TaskId, task.Status, task.Questions.FirstOrDefault()?.Text, proof is null ? null : Encoding.UTF8.GetString(proof));
}

// After a question, the handler receives the same draft again, so it keeps no state.
static async Task<object> ProofreadAsync(Draft draft, TaskContext task, CancellationToken canceled)
{
    var words = Encoding.UTF8.GetString(await task.Client.DownloadAsync(draft.File, canceled)).Split(' ');
    await task.ReportProgressAsync($"Checking {words.Length} words for repetitions.");
    var kept = words.Where((word, i) => i == 0 || word != words[i - 1]).ToArray();
    if (kept.Length < words.Length && task.Answers.Count == 0)
    {
        return task.Ask("Remove the repeated words?");
    }

    var result = task.Answers is [var repetitions] && repetitions.GetAnswer<string>() == "yes" ? kept : words;
    var file = await task.Client.UploadAsync(Encoding.UTF8.GetBytes(string.Join(' ', result)), "proof.txt", cancellationToken: canceled);
    return new Proof(file, words.Length - result.Length);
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

public sealed record Job(string Id, string Status, string? Question, string? Text);

public sealed class PriceList(IConfiguration settings)
{
    public Quote GetQuote(QuoteRequest request) =>
        request.Words > 0
            ? new Quote(request.Words * settings.GetValue("PricePerWord", 0.02m) * (request.Urgency == Urgency.Express ? 2 : 1))
            : throw new HyperspaceException("The number of words must be positive.");
}
