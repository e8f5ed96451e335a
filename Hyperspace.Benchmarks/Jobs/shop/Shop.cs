// shop.mjs for C#. outages.mjs compiles it against the client of the build under test.
using System.Globalization;
using System.Text.Json;
using Hyperspace.Client;
using Hyperspace.Client.Api;

await using var client = new HyperspaceClient();
var closed = Task.Run(Console.In.ReadToEnd);
await client.ServeAsync(args[0], WorkAsync, decimal.Parse(args[2], CultureInfo.InvariantCulture), atOnce: 4);
await Task.WhenAll(Enumerable.Range(0, int.Parse(args[1], CultureInfo.InvariantCulture)).Select(BuyAsync));

static async Task<string> WorkAsync(string task)
{
    await Task.Delay(1000);
    return task;
}

async Task BuyAsync(int lane)
{
    while (!closed.IsCompleted)
    {
        var purchase = new Purchase(lane, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds(), Guid.NewGuid().ToString());
        try
        {
            var task = await client.RunTaskAsync("convert", "Convert it.", budget: 0.01m);
            if (task.Status == "input-required")
            {
                task = await client.CallAsync(new RecursiveAnswer(task.TaskId, purchase.Answer));
            }

            purchase = purchase with { Output = task.Output, Spent = task.Spent, Error = task.Error };
        }
        catch (HyperspaceException e)
        {
            purchase = purchase with { Error = $"{e.Code}: {e.Message}" };
            await Task.Delay(1000);
        }

        Console.WriteLine(JsonSerializer.Serialize(purchase, JsonSerializerOptions.Web));
    }
}

internal sealed record Purchase(int Lane, long StartedAt, string Answer, JsonElement? Output = null, decimal Spent = 0, string? Error = null);
