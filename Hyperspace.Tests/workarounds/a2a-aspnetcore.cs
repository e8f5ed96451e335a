#:sdk Microsoft.NET.Sdk.Web
#:package A2A@1.0.0-preview2
#:package A2A.AspNetCore@1.0.0-preview2
#:package Microsoft.Extensions.AI.Abstractions@10.11.0
#:property PublishAot=false
using A2A;
using A2A.AspNetCore;

var card = new AgentCard
{
    Name = "agent",
    Description = "Works.",
    Version = "1",
    Capabilities = new AgentCapabilities(),
    SupportedInterfaces = [],
    Skills = [],
    DefaultInputModes = [],
    DefaultOutputModes = [],
};
var builder = WebApplication.CreateBuilder();
builder.Logging.ClearProviders();
builder.WebHost.UseUrls("http://127.0.0.1:0");
builder.Services.AddA2AAgent<Agent>(card);
var app = builder.Build();
app.MapA2A("/rpc");
app.MapHttpA2A(app.Services.GetRequiredService<IA2ARequestHandler>(), card, "/http");
await app.StartAsync();
Console.WriteLine(app.Urls.First());
await app.WaitForShutdownAsync();

internal sealed class Agent : IAgentHandler
{
    public async Task ExecuteAsync(RequestContext context, AgentEventQueue events, CancellationToken stop)
    {
        var task = new TaskUpdater(events, context.TaskId, context.ContextId);
        await task.SubmitAsync(stop);
        await task.AddArtifactAsync([Part.FromText("42")], cancellationToken: stop);
        await task.CompleteAsync(cancellationToken: stop);
    }

    public Task CancelAsync(RequestContext context, AgentEventQueue events, CancellationToken stop) => Task.CompletedTask;
}
