using System.Globalization;

namespace Hyperspace.Benchmarks.Clusters;

/// <summary>Limits each of some processes to a share of one core, with one cgroup v1 group per process. Disposal removes the groups.</summary>
internal sealed class CpuQuotas : IDisposable
{
    private const string Root = "/sys/fs/cgroup/cpu";
    private const int PeriodMicroseconds = 100_000;
    private readonly List<string> _groups = [];

    /// <summary>Returns null if this machine does not allow quotas.</summary>
    public static CpuQuotas? TryApply(IEnumerable<int> processes, double cores)
    {
        if (!File.Exists($"{Root}/cpu.cfs_quota_us"))
        {
            return null;
        }

        var quotas = new CpuQuotas();
        try
        {
            foreach (var process in processes)
            {
                var parent = File.ReadLines($"/proc/{process}/cgroup").Select(line => line.Split(':')).First(line => line[1].Split(',').Contains("cpu"))[2];
                var group = Directory.CreateDirectory($"{Root}{(Directory.Exists(Root + parent) ? parent : "")}/hyperspace-bench-{process}").FullName;
                quotas._groups.Add(group);
                File.WriteAllText($"{group}/cpu.cfs_quota_us", ((int)(cores * PeriodMicroseconds)).ToString(CultureInfo.InvariantCulture));
                File.WriteAllText($"{group}/cgroup.procs", $"{process}");
            }

            return quotas;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            quotas.Dispose();
            return null;
        }
    }

    public void Dispose()
    {
        foreach (var group in _groups)
        {
            foreach (var process in File.ReadAllLines($"{group}/cgroup.procs"))
            {
                File.WriteAllText($"{group}/../cgroup.procs", process);
            }

            Directory.Delete(group);
        }
    }
}
