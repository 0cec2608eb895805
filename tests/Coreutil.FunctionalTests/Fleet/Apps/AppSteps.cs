namespace Coreutil.FunctionalTests.Fleet.Apps;

/// <summary>The parts of <see cref="ApplicationTests"/> for docs/reference/application-rules.md.</summary>
internal static class AppSteps
{
    public static async Task ValuesAndSecretsArriveUnchangedAsync(ApplicationSite site)
    {
        const string Text = """a "b" it's $HOME ${X} `id` 5%n ; é \n \""";
        await site.RunAsync("mkdir shop");
        await site.WriteAsync("text", Text);
        await site.WriteAsync("shop/web@.service", """
            [Service]
            User=daemon
            Environment=GIVEN=@TEXT@
            ExecStart=/bin/sh -c 'printf %%s "$$1" "$$GIVEN" "$$ONE" "$$MANY" "$$FILED" | cksum; exec sleep 1000' - @TEXT@
            [X-Fleet]
            Instances=1
            CredentialEnvironment=ONE=@APP@-one MANY=@APP@-many
            CredentialEnvironmentFile=@APP@-env
            """);
        string sum = await site.RunAsync("""
            { cat text; printf 'hidden\r\n\t# x\n\n'; } >many
            printf 'ONE=other\r\nFILED="x y"\r\n' >env
            fleetctl secret set shop-one text shop-many many shop-env env >&2
            fleetctl deploy --wait 0s --app shop --set "TEXT=$(cat text)" shop >&2
            { cat text text text | tr -d '\n'; cat many; printf 'x y'; } | cksum
            """);

        await site.UntilAsync($"fleetctl journal shop-web@1 | tee /dev/stderr | grep '{sum.Trim()}'");
        string visible = await site.RunAsync("fleetctl cat shop-web@1; fleetctl status --app shop web; fleetctl history --diff --app shop");
        Assert.DoesNotContain("hidden", visible, StringComparison.Ordinal);
    }

    public static async Task AFailedDeploymentShowsItsCauseAsync(ApplicationSite site)
    {
        await site.WriteAsync("shop/web@.service", """
            [Service]
            Restart=always
            ExecStart=/bin/sh -c 'echo no table orders >&2; sleep 0.5; exit 7'
            [X-Fleet]
            Instances=1
            """);

        foreach (string app in new[] { "shop", "first" })
        {
            var outcome = await site.TryAsync($"fleetctl deploy --wait 1m --app {app} shop 2>&1");

            TestContext.Current.TestOutputHelper!.WriteLine(outcome.Output);
            Assert.Equal(1, outcome.ExitCode);
            Assert.Matches($@"{app}-web@1.service exited with code 7. Its last lines:\n(  Start.*\n)*  no table orders\n", outcome.Output);
        }

        await site.RunAsync("fleetctl destroy --app shop; fleetctl secret rm shop-one shop-many shop-env");
    }
}
