using System.Diagnostics;
using Coreutil.Fleet.Backups.Work;

namespace Coreutil.Tests.Fleet.Backups;

// docs/reference/data-backups.md, "Locks", with the restic of Debian 12 and 13. "check" needs the repository for itself.
[SystemTest]
public sealed class ResticLocksTests : IDisposable
{
    private readonly List<Process> _processes = [];
    private readonly SteppedTime _time = new();
    private RealStore _store = null!;

    public static TheoryData<string> Versions => ["0.14", "0.18"];

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private string[] Locks =>
        [.. Directory.GetFiles($"{_store.Address}/db.service/locks").Where(file => !file.Contains("-tmp-", StringComparison.Ordinal))];

    private ResticAliases Aliases => new($"{_store.Root}/cache/runs", TimeProvider.System);

    public void Dispose()
    {
        foreach (var process in _processes)
        {
            process.Kill(entireProcessTree: true);
            process.WaitForExit();
            process.Dispose();
        }

        _store?.Dispose();
    }

    [Theory]
    [MemberData(nameof(Versions))]
    public async Task Our_own_lock_goes_only_when_its_run_is_dead(string version)
    {
        var restic = await CreateAsync(version);
        var holder = await LockAsync(Aliases.Begin(ResticAliases.Invent()));
        string[] held = Locks;

        var checking = restic.TryAsync("check");
        await UntilPausingAsync(checking);
        Assert.Equal(held, Locks);

        holder.Kill();
        await holder.WaitForExitAsync(Cancel);
        await FinishAsync(checking);

        Assert.Null(await checking);
        Assert.Empty(Locks);
    }

    [Fact]
    public async Task The_record_of_another_boot_proves_nothing()
    {
        await CreateAsync("0.18");
        Aliases.Begin("run");
        Assert.True(Aliases.IsOwnAndDead("run"));

        await File.WriteAllTextAsync($"{_store.Root}/cache/runs/run", "the boot of the original", Cancel);

        Assert.False(Aliases.IsOwnAndDead("run"));
    }

    // The holder has this machine's name, and a process ID that belongs to a bystander here.
    [Theory]
    [InlineData("0.14", true)]
    [InlineData("0.18", true)]
    [InlineData("0.14", false)]
    [InlineData("0.18", false)]
    public async Task The_lock_of_a_namesake_stays_and_nobody_gets_a_signal(string version, bool hasAliases)
    {
        var restic = await CreateAsync(version);
        restic.Locks.HasAliases = hasAliases;
        var bystander = Start("sleep", "600");
        await LockAsync(WithProcessId(bystander.Id));
        string[] held = Locks;

        await UntilPausingAsync(restic.TryAsync("check"));

        Assert.Equal(held, Locks);
        Assert.False(bystander.HasExited);
    }

    [Fact]
    public async Task The_lock_of_a_namesake_stays_although_no_process_has_its_ID_here()
    {
        var restic = await CreateAsync("0.18");
        var ended = Start("true");
        await ended.WaitForExitAsync(Cancel);
        await LockAsync(WithProcessId(ended.Id));

        await UntilPausingAsync(restic.TryAsync("check"));

        Assert.Single(Locks);
    }

    [Fact]
    public async Task A_process_that_has_inherited_the_ID_of_our_dead_run_gets_no_signal()
    {
        var restic = await CreateAsync("0.14");
        var bystander = Start("sleep", "600");
        string alias = ResticAliases.Invent();
        (await LockAsync([.. WithProcessId(bystander.Id), .. Aliases.Begin(alias)])).Kill(entireProcessTree: true);
        await Eventually.IsTrueAsync(() => Aliases.IsOwnAndDead(alias), "the run goes on");

        var checking = restic.TryAsync("check");
        await FinishAsync(checking);

        Assert.Null(await checking);
        Assert.False(bystander.HasExited);
    }

    /// <summary>The command runs in a PID namespace of its own, under this ID.</summary>
    private static string[] WithProcessId(int id)
    {
        string script = $"echo {id - 1} >/proc/sys/kernel/ns_last_pid && \"$@\"; exit";
        return ["unshare", "--pid", "--kill-child", "--mount-proc", "sh", "-c", script, "sh"];
    }

    private async Task<Restic> CreateAsync(string version)
    {
        Assert.SkipUnless(await ResticAliases.AreAvailableAsync([], Cancel), "this user cannot make namespaces");
        _store = new(version);
        var restic = _store.NewRestic(_time);
        await restic.OpenAsync(mayCreate: true);
        return restic;
    }

    /// <summary>The backup holds its lock, because its input never ends.</summary>
    private async Task<Process> LockAsync(string[] wrapper)
    {
        var holder = Start([.. wrapper, _store.Program, "backup", "--stdin", "--quiet", "--no-cache"]);
        await Eventually.IsTrueAsync(() => Locks.Length > 0, "restic takes no lock");
        return holder;
    }

    private Process Start(params string[] command)
    {
        var start = new ProcessStartInfo(command[0], command[1..]) { RedirectStandardInput = true };
        start.Environment["RESTIC_REPOSITORY"] = $"{_store.Address}/db.service";
        start.Environment["RESTIC_PASSWORD"] = "opensesame";
        _processes.Add(Process.Start(start)!);
        return _processes[^1];
    }

    /// <summary>The first pause follows the first attempt to unlock.</summary>
    private async Task UntilPausingAsync(Task work)
    {
        await Eventually.IsTrueAsync(() => work.IsCompleted || IsPausing(), "restic neither waits nor ends");
        Assert.False(work.IsCompleted);
    }

    private async Task FinishAsync(Task work)
    {
        _time.Advance(TimeSpan.FromSeconds(5));
        await Eventually.IsTrueAsync(() => work.IsCompleted, "the lock is still in the way");
    }

    private bool IsPausing() => _time.Awaited.Contains(TimeSpan.FromSeconds(5));
}
