using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using Hyperspace.Actors.Network.Transport;
using Hyperspace.Libp2p;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Retention;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Benchmarks.Soak;

/// <summary>The <c>soak</c> command, which checks that disk and memory use stay flat over a simulated year of paid calls.</summary>
internal static class SoakCommand
{
    private const int Days = 365;
    private const int Months = 12;
    private const int CallsPerSession = 50;

    // Payments are compacted after 90 days, so the fourth month is the first in a steady state.
    private const int FirstSteadyMonth = 4;

    // The tracked requests of a channel fill up slowly in a small run, and write-ahead logs vary.
    private const double MaxGrowth = 1.1;
    private const double SlackMegabytes = 8;

    public static Command Create(Option<bool> json)
    {
        var calls = new Option<int>("--calls") { Description = "The number of paid calls in the year.", DefaultValueFactory = _ => 200_000 };
        var command = new Command("soak", "Make paid calls of 10 kB over a simulated year. Exit with code 1 if disk or memory use grows or an audit fails.")
        {
            calls,
        };
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                Action<string> print = parsed.GetValue(json) ? _ => { } : Console.Out.WriteLine;
                var (months, isAudited) = await RunAsync(parsed.GetValue(calls), print, cancellationToken);
                var isFlat = IsFlat(months, m => m.BuyerMegabytes) && IsFlat(months, m => m.SellerMegabytes) && IsFlat(months, m => m.HeapMegabytes);
                Console.Out.WriteLine(
                    parsed.GetValue(json)
                        ? JsonSerializer.Serialize(
                            new
                            {
                                months,
                                isFlat,
                                isAudited,
                            },
                            JsonSerializerOptions.Web
                        )
                        : $"\nAfter month {FirstSteadyMonth}: {(isFlat ? "flat" : "GROWING")}. Audits: {(isAudited ? "passed" : "FAILED")}."
                );
                return isFlat && isAudited ? 0 : 1;
            }
        );
        return command;
    }

    /// <summary>Returns whether a figure of the last three months is about that of the first three steady months.</summary>
    internal static bool IsFlat<T>(List<T> months, Func<T, double> megabytes) =>
        months.TakeLast(3).Average(megabytes) <= (months.Skip(FirstSteadyMonth - 1).Take(3).Average(megabytes) * MaxGrowth) + SlackMegabytes;

    private static async Task<(List<SoakMonth> Months, bool IsAudited)> RunAsync(int calls, Action<string> print, CancellationToken cancellationToken)
    {
        await using var network = TestNetwork.OnRealTime(usesTcp: true);
        var (payer, payee) = (await network.StartAsync("buyer", null, RemoveWiretap), await network.StartAsync("seller", null, RemoveWiretap));
        await Task.WhenAll(payer.TrustAsync(payee.Id), payee.TrustAsync(payer.Id));
        var tool = await CountingTool.StartAsync(network);
        tool.Padding = 10_000;
        await payee.OfferAsync(tool.Url, "count", 0.000_01m);
        await network.AgeAsync(TimeSpan.Zero);
        var (months, made) = (new List<SoakMonth>(), 0);
        print("| Month | Calls | Buyer, MB | Seller, MB | Heap, MB | Working set, MB | Largest stores of the buyer; of the seller |");
        print("|---|---|---|---|---|---|---|");
        for (var day = 1; day <= Days; day++)
        {
            var due = (int)((long)calls * day / Days) - made;
            if (due > 0)
            {
                await payer.ConnectAsync(payee);
                await payer.RunPaidTaskAsync(payee);
                await Parallel.ForEachAsync(Enumerable.Range(0, due - 1).Chunk(CallsPerSession), cancellationToken, async (session, _) =>
                    await (await payer.BeginAsync(payee)).BuyAsync(session.Length)
                );
            }

            made += due;
            network.Peers.ToList().ForEach(peer => peer.Rpc.Calls.Clear());
            await network.AgeAsync(TimeSpan.FromDays(1));
            if (day == Days * (months.Count + 1) / Months)
            {
                var (buyer, seller) = (await MeasureAsync(payer), await MeasureAsync(payee));
                var m = new SoakMonth(months.Count + 1, made, buyer.Total, seller.Total, GC.GetTotalMemory(true) / 1e6, Environment.WorkingSet / 1e6);
                months.Add(m);
                print(
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"| {m.Month} | {made:N0} | {buyer.Total:0.0} | {seller.Total:0.0} | {m.HeapMegabytes:0.0} | {m.WorkingSetMegabytes:0} | "
                            + $"{buyer.Largest}; {seller.Largest} |"
                    )
                );
            }
        }

        return (months, (bool)(await payer.CallAsync("ledger.audit"))["ok"]! && (bool)(await payee.CallAsync("ledger.audit"))["ok"]!);
    }

    // A wiretap retains every received byte.
    private static void RemoveWiretap(IServiceCollection services) => services.AddSingleton<ISwitch>(s => s.GetRequiredService<NeighborSwitch>());

    // The total includes undeclared files, so that a store without a manifest cannot grow unnoticed.
    private static async Task<(double Total, string Largest)> MeasureAsync(TestPeer peer)
    {
        var stores = (await peer.CallAsync("node.disk"))["stores"]!.AsArray().Take(4);
        return (
            new DirectoryInfo(peer.DataDirectory).EnumerateFiles("*", SearchOption.AllDirectories).Sum(file => file.Length) / 1e6,
            string.Join(", ", stores.Select(store => string.Create(CultureInfo.InvariantCulture, $"{store!["name"]} {(long)store["bytes"]! / 1e6:0.0}")))
        );
    }

    private sealed record SoakMonth(int Month, int Calls, double BuyerMegabytes, double SellerMegabytes, double HeapMegabytes, double WorkingSetMegabytes);
}
