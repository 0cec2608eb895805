using Coreutil.FunctionalTests.Failover;
using Coreutil.FunctionalTests.Units;
using static Coreutil.FunctionalTests.Failover.FailoverSite;

namespace Coreutil.FunctionalTests.Upgrades;

/// <summary>examples/postgres and examples/address as the last release has shipped and deployed them.</summary>
[NeedsEarlierRelease]
public sealed class RecipeUpgradeTests
{
    private const string Runs = "systemctl show -p Id,InvocationID 'pg-db@*' 'feeds-web@*' 'address-*' 'floating-*' | sort";

    [Fact]
    public async Task Both_recipes_still_fail_over_after_a_new_binary_has_arrived_without_setup()
    {
        SkipUnlessSoaking();
        EarlierRelease.SkipUnlessBuilt();
        await using var site = await CreateAsync();
        await site.BootAllAsync();
        NspawnHost[] members = [.. site.Members.Select(number => site[number])];
        await Task.WhenAll(members.Select(EarlierRelease.InstallOverAsync));
        await site.JoinMembersAsync();
        await DeployEarlierRecipesAsync(site);
        string[] runs = await Task.WhenAll(members.Select(member => member.ShellAsync(Runs)));

        foreach (var member in members)
        {
            await member.ShellAsync($"{EarlierRelease.Upgrade} && sync --file-system /usr && systemctl restart etcd fleet");
            await member.UntilAsync("etcdctl --strict cluster-health && fleetctl list-machines");
        }

        await site.SettleAsync();
        Assert.Equal(runs, await Task.WhenAll(members.Select(member => member.ShellAsync(Runs))));

        await LoseAsync(site, await site.FindAsync("primary"));
        await LoseAsync(site, await AddressHookTests.AwaitHolderAsync(site, except: 0));
        await site.AssertNoRowIsLostAsync();
    }

    private static async Task DeployEarlierRecipesAsync(FailoverSite site)
    {
        await site.Laptop.TakeReleaseAsync();
        await site.Laptop.TypeAsync("""
            examples/postgres/prepare.sh pg
            fleetctl deploy --strict --app pg --set-file examples/postgres/postgres.values examples/postgres
            """);
        await site.SaveProgramOf07Async();
        await site.FollowAsync("Keep the address");
        await AddressHookTests.StartProviderAsync(site);
        await AddressHookTests.SetTokenAsync(site, "floating", "right");
        await site.Laptop.TypeAsync("fleetctl deploy --strict --app floating examples/address/hook");
        await site.StartWriterAsync();
    }

    /// <summary>The site takes rows again, and the provider has another holder, before the machine returns.</summary>
    private static async Task LoseAsync(FailoverSite site, int number)
    {
        var boot = await site.Faults[number].CutPowerAsync();
        Report($"power cut of n{number}: {await site.MeasurePauseAsync(Now):0.0} s");
        await AddressHookTests.AwaitHolderAsync(site, except: number);
        await boot();
        await site.SettleAsync();
    }
}
