using Coreutil.Fleet.Containers;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet.Containers;

// A Podman that does not start is reported with its reason. The functional tests have the one that starts.
public sealed class PodmanServiceTests
{
    [Theory]
    [InlineData("/nowhere/podman", "cannot run /nowhere/podman: ", "install it in a directory of fleetd's PATH")]
    [InlineData("/bin/sh", "it ended: ", "system")] // The shell finds no script with the name of the first argument.
    public async Task A_service_that_does_not_start_gives_its_reason(string program, string beginning, string part)
    {
        using var service = new PodmanService(program, TimeProvider.System);
        using var podman = new DockerContainers(
            new(ContainerEngine.Podman, "its socket", service.ConnectAsync), new SteppedTime(), NullLogger.Instance);

        string line = await podman.DescribeAsync("app", TestContext.Current.CancellationToken);

        Assert.StartsWith($"app: not known, Podman does not answer on its socket: {beginning}", line, StringComparison.Ordinal);
        Assert.Contains(part, line, StringComparison.Ordinal);
    }
}
