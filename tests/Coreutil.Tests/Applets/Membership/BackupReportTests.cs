using Coreutil.Applets.Membership;
using Coreutil.Cluster.Backups;
using Coreutil.Tests.Cluster;

namespace Coreutil.Tests.Applets.Membership;

// What the commands backup and restore tell their caller.
public sealed class BackupReportTests
{
    private readonly SharedText _text = new();

    [Fact]
    public async Task A_backup_that_was_not_uploaded_has_its_own_exit_code()
    {
        var result = new BackupResult("/backups/1", [], []) { UploadError = "bucket is gone" };
        var command = BackupCommand.Create(TestNodes.Context(_text, _text), "setup", "/backups", (_, _, _, _) => Task.FromResult(result));

        int code = await command.Parse([]).InvokeAsync(new() { ProcessTerminationTimeout = null }, TestContext.Current.CancellationToken);

        Assert.Equal(3, code);
        Assert.Matches("could not be uploaded: bucket is gone\n/backups/1\n", $"{_text}");
    }

    [Theory]
    [InlineData("plain is sticky.*fleetctl unload plain")]
    [InlineData("strict is sticky.*fleetctl data use --empty strict")]
    [InlineData("saved is sticky.*fleetctl data restore --force saved")]
    [InlineData("'fleetctl data list' lacks those that are newer")]
    [InlineData("are not applied: FLEET_MEMORY")]
    public async Task A_restore_says_what_is_left_to_do(string advice)
    {
        var lost = new OtherMachine("b", "", Fate.Revoked, ["plain", "strict", "saved"], ["strict", "saved"], BackedUpUnits: ["saved"]);
        var plan = new RestorePlan("/backups/1", null, null, new([lost], [])) { UnappliedSettings = ["FLEET_MEMORY"] };

        await new RestoreCommand(TestNodes.Context(_text, _text), "setup").PrintAsync(plan, hasMember: true);

        Assert.Matches(advice, $"{_text}");
    }
}
