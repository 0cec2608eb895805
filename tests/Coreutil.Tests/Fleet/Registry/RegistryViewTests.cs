using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Fleet.Registry;

// Only changed keys are parsed again. The result must equal that of a complete read.
public sealed class RegistryViewTests
{
    private static readonly JsonSerializerOptions _plain = new() { TypeInfoResolver = new DefaultJsonTypeInfoResolver() };
    private static readonly string[] _texts =
        ["[Service]\nExecStart=/bin/a\n", "[Service]\nExecStart=/bin/b\n\n[X-Fleet]\nMachineMetadata=disk=ssd\n", "[Service]\nExecStart=/bin/c\n\n[X-Fleet]\nGlobal=true\n"];

    private static readonly string[] _hashes = [.. _texts.Select(UnitText.HashOf)];
    private static readonly string[] _directories =
        ["", "job", "machines", "job/a.service", "job/ab.service", "machines/m1", "machines/m1/metadata", "machines/m1/metadata/disk", "states", "states/a.service", "unit"];

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    [InlineData(5)]
    public void A_snapshot_after_any_changes_equals_a_complete_read(ulong seed)
    {
        var random = new SeededRandom(seed);
        var view = new RegistryView();
        var keys = new Dictionary<string, MirroredKey>(StringComparer.Ordinal);
        for (ulong index = 1; index <= 1500; index++)
        {
            if (random.Chance(70))
            {
                var (name, value) = AnyKey(random);
                bool isChanged = !keys.TryGetValue(name, out var known) || known.Value != value;
                keys[name] = isChanged ? new(value, index) : known;
                Assert.Equal(isChanged, view.Set(name, new(value, index)));
            }
            else if (random.Chance(90))
            {
                string name = random.Chance(60) ? AnyKey(random).Name : random.Of(_directories);
                string[] gone = [.. keys.Keys.Where(key => name.Length == 0 || key == name || key.StartsWith($"{name}/", StringComparison.Ordinal))];
                Assert.Equal(gone.Length > 0, view.Remove(name, isDeliberate: false));
                Array.ForEach(gone, key => keys.Remove(key));
            }
            else
            {
                // The store was lost for a while. These are the changes made in the meantime.
                var (name, value) = AnyKey(random);
                keys.Remove(AnyKey(random).Name);
                keys[name] = new(value, keys.TryGetValue(name, out var known) && known.Value == value ? known.CreatedIndex : index);
                view.Replace(keys);
            }

            if (random.Chance(40))
            {
                var fresh = new RegistryView();
                fresh.Replace(keys);
                Assert.Equal(Describe(fresh.Snapshot()), Describe(view.Snapshot()));
            }
        }
    }

    private static string Describe(RegistrySnapshot snapshot) => JsonSerializer.Serialize(snapshot, _plain);

    private static MachineState AnyMachine(string id, SeededRandom random) => Fleets.Machine(id, "disk=hdd") with
    {
        IsNative = random.Chance(80),
        Instance = random.Of("one", "two"),
        Vitals = MachineVitals.None with { Stalls = random.Chance(50) ? [] : [random.Of("a", "b")], HasStaleStates = random.Chance(50) },
    };

    private static PublishedState AnyState(string unit, string machine, string hash, SeededRandom random) =>
        new(unit, machine, new("loaded", random.Of("active", "failed"), "dead"), hash) { Instance = random.Of("one", "two") };

    private static (string Name, string Value) AnyKey(SeededRandom random)
    {
        string unit = random.Of("a.service", "ab.service");
        string machine = random.Of("m1", "m12");
        int file = random.Next(_texts.Length);
        return random.Next(13) switch
        {
            0 or 1 => ($"job/{unit}/object", random.Chance(90) ? RegistryJson.WriteJobObject(unit, JobVersion.Of(_hashes[file])) : "{}"),
            2 => ($"job/{unit}/target-state", random.Of("inactive", "loaded", "launched", "bogus")),
            3 => ($"job/{unit}/target", machine),
            4 => ($"job/{unit}/job-state", machine),
            5 or 6 => ($"unit/{_hashes[file]}", RegistryJson.WriteUnit(new(_hashes[file], _texts[file]))),
            7 => ($"machines/{machine}/object", RegistryJson.WriteMachine(AnyMachine(machine, random))),
            8 => ($"machines/{machine}/metadata/{random.Of("disk", "disk2")}", random.Of("", "ssd", "tape")),
            9 => ($"machines/{machine}/{random.Of("x-api", "x-gone")}", random.Of("true", "http://10.0.0.1:49153")),
            10 => ($"states/{unit}/{machine}", RegistryJson.WriteState(AnyState(unit, machine, _hashes[file], random))),
            11 => ($"x-assigned/{machine}", random.Of("{}", "[]")),
            _ => ("lease/engine-leader", machine),
        };
    }
}
