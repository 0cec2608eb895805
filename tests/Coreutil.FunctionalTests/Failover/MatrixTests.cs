using Coreutil.FunctionalTests.Faults;
using static Coreutil.FunctionalTests.Failover.FailoverSite;

namespace Coreutil.FunctionalTests.Failover;

/// <summary>Each fault of a machine on each of its roles (docs/reference/faults.md). The tables go to out/matrix.</summary>
public sealed class MatrixTests
{
    /// <summary>The roles that share a machine, and so a run.</summary>
    private static readonly string[][] _placements = [["address"], ["etcd", "engine"], ["web"], ["primary"], ["sync"]];

    [Fact]
    public async Task Visits_recover_in_45_seconds_an_alert_comes_in_120_and_all_heals_after_each_fault_on_each_role()
    {
        SkipUnlessSoaking("matrix");
        var cells = (
            from roles in _placements
            from fault in MatrixFault.All
            where roles.Any(role => Cells.Selects($"{fault.Name}/{role}"))
            select (fault, roles)).ToList();
        string names = string.Join(' ', MatrixFault.All.Select(fault => fault.Name));
        string allRoles = string.Join(' ', _placements.SelectMany(roles => roles));
        Assert.True(cells.Count > 0, $"no FAULT/ROLE matches '{Cells.Pattern}'; faults: {names}; roles: {allRoles}");

        await using var site = await CreateAsync();
        await site.FormClusterAsync();
        await site.DeployAsync();
        await using var pager = await Pager.StartAsync(site.Network, site.First);
        string directory = Directory.CreateDirectory(Path.Combine(Published.Root, "out", "matrix")).FullName;
        string table = Path.Combine(directory, $"{site.Network.Name}.md");
        List<MatrixResult> results = [];
        foreach (var (fault, roles) in cells)
        {
            results.Add(await new MatrixRun(site, pager).MeasureAsync(fault, roles));
            Report($"{results[^1]}");
            await File.WriteAllLinesAsync(table, [MatrixResult.Heading, .. results.Select(result => $"{result}")]);
        }

        Report($"{table}\n{await File.ReadAllTextAsync(table)}");
        await site.AssertNoRowIsLostAsync();
        Assert.All(results, result => Assert.Empty(result.FindMisses()));
    }
}
