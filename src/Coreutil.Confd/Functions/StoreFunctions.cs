using Coreutil.Confd.Templates;
using Coreutil.Core.Go;
using static Coreutil.Confd.Functions.FunctionSet;

namespace Coreutil.Confd.Functions;

/// <summary>The functions that read the keys (confd.md §5).</summary>
internal static class StoreFunctions
{
    public static IEnumerable<TemplateFunction> Create(KeyMap keys) =>
    [
        Define("exists", [GoTypes.String], values => keys.Contains(Text(values[0]))),
        Define("get", [GoTypes.String], values => Pair(keys, Text(values[0]))),
        Remembered("gets", pattern => new GoSlice(KeyPair.ListType, keys.Match(pattern)).NilIfEmpty()),
        DefineVariadic("getv", [GoTypes.String, GoTypes.String], values => keys.GetOr(Text(values[0]), [.. values.Skip(1).Select(Text)])),
        Remembered("getvs", pattern => GoSlice.OfStrings(keys.MatchValues(pattern))),
        Remembered("ls", directory => GoSlice.OfStrings(keys.List(directory))),
        Remembered("lsdir", directory => GoSlice.OfStrings(keys.ListDirectories(directory))),

        // confd 0.6.3
        Define("sibling", [GoTypes.String, GoTypes.String], values =>
            Pair(keys, GoPath.Join("/", GoPath.Directory(Text(values[0])), Text(values[1])))),
        Define("parent", [GoTypes.String], values => GoPath.Directory(Text(values[0]))),
    ];

    /// <summary>Defines a search that runs once for each argument, because a loop over its result often repeats it in each round.</summary>
    private static TemplateFunction Remembered(string name, Func<string, GoSlice> search)
    {
        const int MostKept = 500_000;
        const int SizeOfEntry = 8;
        var known = new Dictionary<string, GoSlice>(StringComparer.Ordinal);
        long kept = 0;
        return Define(name, [GoTypes.String], values => Find(Text(values[0])).Borrow()) with
        {
            Cost = values => known.ContainsKey(Text(values[0])) ? 1 : null,
        };

        GoSlice Find(string argument)
        {
            if (known.TryGetValue(argument, out var found))
            {
                return found;
            }

            if (kept > MostKept)
            {
                known.Clear();
                kept = 0;
            }

            found = search(argument);
            kept += found.Length + SizeOfEntry + (argument.Length / SizeOfEntry);
            return known[argument] = found;
        }
    }

    private static KeyPair Pair(KeyMap keys, string key) => new(key, keys.Get(key));
}
