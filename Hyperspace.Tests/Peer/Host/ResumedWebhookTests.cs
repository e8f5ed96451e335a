using System.Text.Json;
using Hyperspace.Host.Endpoints.A2a;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Retention;

namespace Hyperspace.Tests.Host;

/// <summary>Tests the delivery of a stored webhook, which runs without a request.</summary>
public sealed class ResumedWebhookTests
{
    [ThoroughFact]
    public async Task Stored_webhook_receives_its_task_after_a_restart()
    {
        await using var network = TestNetwork.OnRealTime();
        var (buyer, seller, _) = await network.StartTradeAsync();
        await using var receiver = await CountingTool.StartAsync();
        Webhook[] hooks = [new(await buyer.RunPaidTaskAsync(seller), "hook", receiver.Url.ToString(), null, null, null)];
        await File.WriteAllTextAsync(Path.Combine(buyer.DataDirectory, "webhooks.json"), JsonSerializer.Serialize(hooks));

        await buyer.RestartAsync();

        await Eventually.TrueAsync(() => receiver.Served > 0);
    }
}
