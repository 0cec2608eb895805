namespace Coreutil.FunctionalTests;

/// <summary>coreos-cloudinit prepares an image in a directory, as coreos-cloudinit(8) describes for <c>--root</c>.</summary>
[LoopbackTest]
public sealed class CloudInitImageTests
{
    [Fact]
    public async Task An_image_gets_its_files_and_units_and_a_second_run_keeps_them()
    {
        using var directory = new TemporaryDirectory();
        string image = Directory.CreateDirectory(directory["image"]).FullName;
        File.WriteAllText(directory["user-data"], """
            #cloud-config
            write_files:
              - path: /etc/motd
                permissions: "0600"
                content: welcome
            coreos:
              units:
                - name: web.service
                  content: |
                    [Service]
                    ExecStart=/bin/true

            """);
        string[] arguments = ["--from-file", directory["user-data"], "--root", image];

        foreach (string run in (string[])["the first run", "the second run"])
        {
            (await Published.RunAsync(Published.Link("coreos-cloudinit"), arguments)).Of(run);

            Assert.Equal("welcome", File.ReadAllText($"{image}/etc/motd"));
            Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode($"{image}/etc/motd"));
            Assert.Equal("[Service]\nExecStart=/bin/true\n", File.ReadAllText($"{image}/etc/systemd/system/web.service"));
        }
    }
}
