using System.Net;
using Coreutil.Fleet.Backups.Work;
using static Coreutil.Tests.Fleet.Backups.ScriptedRestic;

namespace Coreutil.Tests.Fleet.Backups;

// docs/reference/data-backups.md: the limits within which restic runs.
public sealed class ResticTests : IDisposable
{
    private readonly ScriptedRestic _store = new();

    public void Dispose() => _store.Dispose();

    [Fact]
    public async Task A_local_repository_needs_no_room_for_what_it_may_have_already()
    {
        var huge = Snapshot(1) with { Bytes = 1L << 60 };
        await _store.Restic.OpenAsync(mayCreate: false);

        Assert.NotNull(await _store.Restic.SaveAsync(huge, _store.Data, ["."], rereads: true));
    }

    [Fact]
    public async Task A_silent_restic_is_ended_after_a_minute()
    {
        Assert.SkipUnless(File.Exists("/proc/self/io"), "the kernel does not count the traffic of a process");
        _store.On("snapshots", $"cd {_store.Root}; ln -s /proc/$$ process; : >begun; exec sleep 600");
        var opening = _store.Restic.OpenAsync(mayCreate: false);
        await UntilMadeAsync("begun");

        await FailsAsync(_store.Time.PassUntilAsync(opening, TimeSpan.FromMinutes(1)), "has not answered for 60 seconds");

        await Eventually.IsTrueAsync(() => !File.Exists($"{_store.Root}/process/stat"), "restic still runs");
    }

    [Fact]
    public async Task A_restic_that_moves_data_may_take_longer()
    {
        _store.On("snapshots", $$"""
            await() { while [ -d db ] && [ ! -e $1 ]; do sleep 0.02; done; }
            cd {{_store.Root}}; await go; printf %99999s >/dev/null; : >moved; await end; echo []
            """);
        var opening = _store.Restic.OpenAsync(mayCreate: false);
        await PassAsync(seconds: 40);

        File.WriteAllText($"{_store.Root}/go", "");
        await UntilMadeAsync("moved");
        await PassAsync(seconds: 40);
        File.WriteAllText($"{_store.Root}/end", "");

        Assert.Empty(await opening.Soon());
    }

    // restic then removes only the locks that are half an hour old.
    [Fact]
    public async Task A_foreign_lock_is_left_to_an_unlock_under_a_name_that_nobody_has()
    {
        Assert.SkipUnless(await ResticAliases.AreAvailableAsync([], TestContext.Current.CancellationToken), "no namespaces can be made");
        string holder = ResticAliases.Invent();
        _store.On("unlock", $"hostname >{_store.Root}/name");
        _store.On("check", $"[ -e {_store.Root}/name ] || {{ echo already locked by PID 7 on {holder} by root >&2; exit 1; }}");

        Assert.Null(await _store.Restic.TryAsync("check"));

        Assert.DoesNotContain(File.ReadAllText($"{_store.Root}/name").Trim(), (string[])[holder, Dns.GetHostName()]);
        Assert.DoesNotMatch("remove-all", _store.Calls);
    }

    // The first lock is in the way. The second one is fresh.
    [Theory]
    [InlineData(31, "elsewhere", true)]
    [InlineData(29, "elsewhere", false)]
    [InlineData(31, null, false)]
    public async Task Without_namespaces_an_old_lock_goes_unless_a_namesake_has_one(int minutes, string? secondHost, bool isRemoved)
    {
        var now = _store.Time.GetUtcNow();
        _store.Restic.Locks.HasAliases = false;
        _store.On("list", "echo first; echo second");
        _store.On("cat", $$"""
            [ $3 = second ] || exec echo '{"time":"{{now.AddMinutes(-minutes):O}}","hostname":"elsewhere"}'
            echo '{"time":"{{now:O}}","hostname":"{{secondHost ?? Dns.GetHostName()}}"}'
            """);
        _store.On("unlock", "");
        _store.On("check", $"cd {_store.Root}; [ -e tried ] || {{ : >tried; echo already locked >&2; exit 1; }}");

        Assert.Null(await _store.Restic.TryAsync("check"));

        Assert.Equal(isRemoved, _store.Calls.Contains("unlock", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_missing_program_is_named()
    {
        var missing = new Tool($"{_store.Root}/none", Eventually.Timeout, _store.Time);

        await FailsAsync(missing.RunAsync([], TestContext.Current.CancellationToken), "install it");
    }

    private Task UntilMadeAsync(string file) => Eventually.IsTrueAsync(() => File.Exists($"{_store.Root}/{file}"), $"{file} is missing");

    private Task PassAsync(int seconds)
    {
        _store.Time.Advance(TimeSpan.FromSeconds(seconds));
        return Eventually.IsTrueAsync(() => _store.Time.Awaited.Length > 0, "restic was given up");
    }
}
