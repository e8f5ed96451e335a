using Hyperspace.Actors.Network.Transport;
using Hyperspace.Client.Api;

namespace Hyperspace.Tests.Network;

[ThoroughClass]
public sealed class CopiedDirectoryTests : VirtualTimeTest
{
    [Fact]
    public async Task Log_and_doctor_report_a_running_copy_outside_a_circle_but_not_a_restart()
    {
        var (neighbor, original) = (await Network.StartAsync("neighbor"), await Network.StartAsync("original"));
        await original.ConnectAsync(neighbor);
        await original.StopAsync();
        var copy = Network.Add("copy");
        Directory.GetFiles(original.DataDirectory).ToList().ForEach(file => File.Copy(file, Path.Combine(copy.DataDirectory, Path.GetFileName(file))));
        await original.StartAsync();
        await original.ConnectAsync(neighbor);
        await Network.PassAsync(TimeSpan.FromMinutes(1));
        Assert.False(await IsReportedAsync(original));

        await copy.StartAsync();
        await copy.ConnectAsync(neighbor);
        await Network.PassAsync(TimeSpan.FromMinutes(1));

        Assert.Equal(2, $"{Network.History}".Split(IdentityProbe.Problem).Length - 1);
        Assert.Equal((true, true, false), (await IsReportedAsync(copy), await IsReportedAsync(original), await IsReportedAsync(neighbor)));
        await original.StopAsync();
        await Network.PassAsync(TimeSpan.FromMinutes(11));
        Assert.False(await IsReportedAsync(copy));

        static async Task<bool> IsReportedAsync(TestPeer peer) =>
            (await peer.CallAsync(new NodeDiagnose())).Findings.Any(finding => finding.Problem == IdentityProbe.Problem);
    }
}
