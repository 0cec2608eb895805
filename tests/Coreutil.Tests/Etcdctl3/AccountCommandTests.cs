namespace Coreutil.Tests.Etcdctl3;

public sealed class AccountCommandTests : Etcdctl3Bench
{
    [Fact]
    public async Task A_role_has_exactly_the_rights_that_were_granted_and_not_revoked()
    {
        await StartAsync();
        await CtlAsync(Own, "role add r", "user add ann --no-password", "user grant-role ann r");

        await CtlAsync(Own, "role grant-permission r read a", "role grant-permission r write b --prefix");
        await CtlAsync(Own, "role grant-permission r readwrite x --from-key", "role revoke-permission r x --from-key");

        Assert.Equal("User: ann\n\nRole r\nKV Read:\n\ta\nKV Write:\n\t[b, c) (prefix b)\n", await CtlAsync(Own, "user get ann --detail"));
        await CtlAsync(Own, "user revoke-role ann r");
        Assert.Equal("User: ann\nRoles:\n", await CtlAsync(Own, "user get ann"));
    }

    [Theory]
    [InlineData("\n\n", "empty password")]
    [InlineData("one\nother\n", "passwords are different")]
    public async Task A_slip_at_the_prompt_sets_no_password(string typed, string reason) =>
        AssertFails(await RunAsync(Own, "etcdctl3 user passwd root", typed), 128, reason);

    [Fact]
    public async Task The_password_comes_from_a_flag_a_file_or_the_prompt_and_health_needs_no_right()
    {
        await Member.StartAsync(Config);
        await CtlAsync(Own, "user add root:secret", "user add ann --new-user-password a:b", "role add root", "auth enable");
        await File.WriteAllTextAsync(PathOf("password"), "a:b\r\n", Cancel);
        const string Line = "etcdctl3 endpoint health --user ann";

        ProgramRun[] runs =
        [
            await RunAsync(Own, $"{Line} --password a:b"),
            await RunAsync(Own, Line, variables: new() { ["ETCDCTL_PASSWORD_FILE"] = PathOf("password") }),
            await RunAsync(Own, Line, "a:b\n"),
        ];

        Assert.All(runs, run => Assert.Equal((0, ""), (run.Code, run.Error)));
    }
}
