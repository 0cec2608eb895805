using System.Reflection;
using System.Xml.Linq;

namespace Coreutil.Tests.Architecture;

// The references that each assembly may have, as in docs/internals/architecture.md.
public sealed class DependencyTests
{
    [Theory]
    [InlineData("Coreutil.Core", "")]
    [InlineData("Coreutil.Http", "")]
    [InlineData("Coreutil.Raft", "")]
    [InlineData("Coreutil.Etcd.Api", "Coreutil.Core")]
    [InlineData("Coreutil.Etcd.Rpc", "")]
    [InlineData("Coreutil.Yaml", "")]
    [InlineData("Coreutil.Etcd.Client", "Coreutil.Core Coreutil.Etcd.Api Coreutil.Etcd.Rpc")]
    [InlineData("Coreutil.Etcd.Server", "Coreutil.Core Coreutil.Etcd.Api Coreutil.Etcd.Rpc Coreutil.Http Coreutil.Raft")]
    [InlineData("Coreutil.Units", "Coreutil.Core")]
    [InlineData("Coreutil.Supervisor", "Coreutil.Core Coreutil.Units")]
    [InlineData("Coreutil.UnitExecutor", "Coreutil.Supervisor")]
    [InlineData("Coreutil.DockerAttach", "Coreutil.Core")]
    [InlineData("Coreutil.Fleet.Model", "Coreutil.Core Coreutil.Etcd.Api Coreutil.Etcd.Client Coreutil.Proxy Coreutil.Units")]
    [InlineData("Coreutil.Fleet.Control", "Coreutil.Fleet.Model")]
    [InlineData("Coreutil.Fleet.Agent", "Coreutil.Fleet.Model")]
    [InlineData("Coreutil.Fleet", "Coreutil.Fleet.Agent Coreutil.Fleet.Control Coreutil.Http")]
    [InlineData("Coreutil.Fleetctl", "Coreutil.Fleet.Control Coreutil.Supervisor")]
    [InlineData("Coreutil.Client", "Coreutil.Fleetctl")]
    [InlineData("Coreutil.Proxy", "Coreutil.Core Coreutil.Http")]
    [InlineData("Coreutil.Confd", "Coreutil.Core Coreutil.Etcd.Api Coreutil.Etcd.Client Coreutil.Http Coreutil.Yaml")]
    [InlineData("Coreutil.CloudInit", "Coreutil.Core Coreutil.Units Coreutil.Yaml")]
    [InlineData(
        "Coreutil.Cluster",
        "Coreutil.CloudInit Coreutil.Core Coreutil.Etcd.Api Coreutil.Etcd.Client Coreutil.Etcd.Server Coreutil.Fleet Coreutil.Http")]
    public void An_assembly_references_only_what_the_architecture_allows(string assembly, string allowed)
    {
        var project = XDocument.Load(Path.Combine(Repository.Root, "src", assembly, $"{assembly}.csproj"));
        string[] references = [.. project.Descendants("ProjectReference")
            .Select(reference => Path.GetFileNameWithoutExtension(reference.Attribute("Include")!.Value))
            .Order(StringComparer.Ordinal)];

        Assert.Equal(allowed, string.Join(' ', references));
    }

    [Theory]
    [InlineData("coreutil")]
    [InlineData("Coreutil.CloudInit")]
    [InlineData("Coreutil.Cluster")]
    [InlineData("Coreutil.Confd")]
    [InlineData("Coreutil.Core")]
    [InlineData("Coreutil.Etcd.Client")]
    [InlineData("Coreutil.Etcd.Server")]
    [InlineData("Coreutil.Fleet")]
    [InlineData("Coreutil.Fleet.Agent")]
    [InlineData("Coreutil.Fleet.Control")]
    [InlineData("Coreutil.Fleet.Model")]
    [InlineData("Coreutil.Fleetctl")]
    [InlineData("Coreutil.Proxy")]
    [InlineData("Coreutil.Supervisor")]
    [InlineData("Coreutil.Units")]
    public void No_folders_use_each_other(string assembly) => Assert.Empty(FolderDependencies.FindCircle(Assembly.Load(assembly)));

    [Fact]
    public void Raft_is_pure()
    {
        var project = XDocument.Load(Path.Combine(Repository.Root, "src", "Coreutil.Raft", "Coreutil.Raft.csproj"));

        Assert.Empty(project.Descendants("PackageReference"));
        Assert.DoesNotContain(
            Repository.Sources("src/Coreutil.Raft").Select(File.ReadAllText),
            text => text.Contains("async ", StringComparison.Ordinal) || text.Contains("TimeProvider", StringComparison.Ordinal)
                || text.Contains("System.IO", StringComparison.Ordinal) || text.Contains("DateTime", StringComparison.Ordinal));
    }

    [Fact]
    public void The_template_engine_uses_no_other_part_of_confd()
    {
        Assert.DoesNotContain(
            Repository.Sources("src/Coreutil.Confd/Templates").SelectMany(File.ReadAllLines),
            line => line.StartsWith("using Coreutil.", StringComparison.Ordinal) && line != "using Coreutil.Core.Go;");
    }
}
