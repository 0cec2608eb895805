<!-- The native compiler leaves out the JSON contexts of Docker.DotNet. Coreutil.Fleet.Agent/Containers/DockerJson.cs replaces them, and gives the reason. -->
<linker>
  <assembly fullname="Docker.DotNet">
    <type fullname="Docker.DotNet.JsonSerializer">
      <method signature="System.Void .ctor()" body="stub" />
    </type>
  </assembly>
</linker>
