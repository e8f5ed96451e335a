using Akka.Actor;
using Akka.Hosting;
using Akka.Streams.Dsl;
using Hyperspace.Client.Api;
using Hyperspace.Client.Remoting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

if (args is not [var keyFile, _, ..])
{
    Console.Error.WriteLine("Usage: akka-remote KEYFILE HOST:PORT...");
    return 2;
}

var builder = Host.CreateEmptyApplicationBuilder(null);
builder.Services.AddAkka("orders", akka => akka.WithHyperspace(args[1..], File.ReadAllText(keyFile)));
using var host = builder.Build();
await host.StartAsync();
var peer = host.Services.GetRequiredService<IRequiredActor<HyperspacePeer>>().ActorRef;

// Discover and run. The call pays the seller from the session's budget.
var tool = (await peer.CallAsync(new ToolDiscover("faq"))).List!.First(found => found.Name == "faq");
var session = await peer.CallAsync(new StateBegin(0.5m));
var result = await peer.CallAsync(new ToolInvoke(tool.Id, session.Id, new { Query = "refunds" }, MaxPrice: 0.01m));
session = await peer.CallAsync(new StateEnd(session.Id));
Console.WriteLine($"{result.Content}\nspent: {session.Budget.Spent} USDC");

// Learn and gossip. The run and the lesson reach the peer's circle.
await peer.CallAsync(new SelfImprovingRecordTrajectory("orders", session.Trace, result.Score));
await peer.CallAsync(new LessonsAdd("Search the FAQ before you promise a refund date.", "orders"));
var lessons = peer.WatchLessons(DateTimeOffset.UnixEpoch, "orders").Take(1);
await lessons.RunForeach(lesson => Console.WriteLine($"lesson for {lesson.Audience}: {lesson.Text}"), host.Services.GetRequiredService<ActorSystem>());

await host.StopAsync();
return 0;
