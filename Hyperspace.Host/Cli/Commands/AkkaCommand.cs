using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Common;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Remoting;

namespace Hyperspace.Host.Cli.Commands;

/// <summary><c>hyperspace akka</c>: which actor systems may ask the peer over Akka.Remote. A running peer follows at once.</summary>
internal static class AkkaCommand
{
    public static Command Create() =>
        new("akka", "Let other Akka.NET actor systems of yours ask this peer; it listens for them with --akka-listen.") { Allow(), Withdraw(), List() };

    private static Command Allow()
    {
        var name = new Argument<string>("NAME") { Description = "What to call the actor system." };
        var file = new Argument<string>("FILE") { Description = "Where to write its key, as PKCS #12; must not exist." };
        return new Command("allow", "Create a key with which another actor system may connect.") { name, file }.Does(
            (parsed, _) =>
            {
                var (client, target) = (parsed.GetValue(name)!, parsed.GetValue(file)!);
                if (Path.Exists(target))
                {
                    throw new CommandException($"{target} exists, and is not overwritten.");
                }

                var clients = ClientsOf(parsed);
                var key = clients.Allow(client);
                try
                {
                    PrivateFiles.Write(target, key);
                }
                catch (Exception e) when (e is IOException or UnauthorizedAccessException)
                {
                    clients.Withdraw(client);
                    throw new CommandException($"The key can't be written, and '{client}' is not let in: {e.Message} Name another file.");
                }

                Done(parsed, client, $"{target} lets '{client}' in: whoever has it spends this peer's money. 'hyperspace akka withdraw {client}' ends that.");
                return Task.FromResult(0);
            }
        );
    }

    private static Command Withdraw()
    {
        var name = new Argument<string>("NAME") { Description = "The actor system." };
        return new Command("withdraw", "Let an actor system in no longer; its connections are cut within a second.") { name }.Does(
            (parsed, _) =>
            {
                var client = parsed.GetValue(name)!;
                ClientsOf(parsed).Withdraw(client);
                Done(parsed, client, $"'{client}' is let in no longer.");
                return Task.FromResult(0);
            }
        );
    }

    private static Command List() =>
        new Command("list", "List the actor systems that are let in.").Does(
            (parsed, _) =>
            {
                var names = ClientsOf(parsed).Read().Keys;
                Console.Out.WriteLine(
                    parsed.GetValue(CommonOptions.Json) ? new JsonArray([.. names.Select(n => (JsonNode?)n)]).ToJsonString(JsonText.Plain)
                    : names.Any() ? string.Join('\n', names)
                    : "none"
                );
                return Task.FromResult(0);
            }
        );

    private static RemoteClients ClientsOf(ParseResult parsed)
    {
        var data = parsed.GetValue(CommonOptions.Data)!.FullName;
        PrivateFiles.MakeDirectory(data);
        return new RemoteClients(data);
    }

    private static void Done(ParseResult parsed, string name, string sentence)
    {
        if (parsed.GetValue(CommonOptions.Json))
        {
            Print.Fields(new JsonObject { ["name"] = name }, json: true);
        }
        else
        {
            Console.Out.WriteLine(sentence);
        }
    }
}
