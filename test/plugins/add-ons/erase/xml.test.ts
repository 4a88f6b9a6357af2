import t from 'tap'
import { parseField } from '../../../../plugins/add-ons/erase/fields.js'
import { ErasedValues, literalsOf, maskEvent } from '../../../../plugins/add-ons/erase/masking.js'
import { READ } from '../../../../src/wire/index.js'
import { eventOf, mask } from './mask.js'

/** Each case has the content of the root element, in which `«old|new»` is a part that changes, and the fields. */
function check(cases: readonly (readonly [string, ...string[]])[]): void {
  for (const [template, ...fields] of cases) {
    const [before, after] = ['$1', '$2'].map(
      side => `<a.E>${template.replace(/«(.*?)\|(.*?)»/gs, side)}</a.E>`
    )
    t.equal(mask(before!, ...fields), after, `${fields.join(' ')} in ${template}`)
  }
}

const immutable = (tag: number, size: string, items: string) =>
  `<l class="java.util.ImmutableCollections$SetN" resolves-to="java.util.CollSer" serialization="custom"><java.util.CollSer><default><tag>${tag}</tag></default><int>${size}</int>${items}</java.util.CollSer></l>`

check([
  // Every other byte stays.
  ["\r\n <x  y = 'é&#38;>' /><!-- c -->\r<n >«😀 &lt;A&amp;&#x0;|»</n\n><k>&quot;</k>\n", '$.n'],
  ['<age>«41|0»</age><ok>«true|false»</ok><on>«1990-05-17|1970-01-01»</on><none/>', '$[*]'],
  ['<first__name>«Ada|»</first__name><a_-b>«x|»</a_-b>', '$.first_name', '$.a$b'],
  ['<n>«x<![CDATA[<y>]]>z|»</n><m>«x<!--y-->z<?p q?>|»</m>', '$.n', '$.m'],
  ['<o class="a.Home" city="«Delft|»"><in><zip>«12|0»</zip></in></o>', '$.o'],
  ['<p:o xmlns:p="urn:x"><p:n>«x|»</p:n></p:o>', '$.o.n'],
  ['<n>«x|&lt;gone&gt;»</n><e«/|>A</e»>«<d>B</d>|»', '$.n="<gone>"', '$.e="A"', '$.d=null'],
  // Collections and maps.
  ['<l class="linked-list"> «<string>x</string> <null/>|» </l>', '$.l'],
  ['<l><a.G><n>x</n></a.G><a.G><n>«y|»</n></a.G></l>', '$.l[1].n'],
  ['<l><guest><n>«x|»</n></guest><guest><n>«y|»</n></guest></l>', '$.l[*].n'],
  ['<l class="singleton-list"><string>«x|»</string></l>', '$.l'],
  ['<l class="java.util.Arrays$ArrayList"><a class="string-array"><string>«x|»</string></a></l>', '$.l[0]'],
  ['<m>«<entry><string>Ada</string><int>1</int></entry>|»</m>', '$.m'],
  ['<m><entry><string>mail</string><string>«x|»</string></entry></m>', '$.m.mail'],
  [
    '<id><uuid>«00000000-0000-0000-0000-000000000001|00000000-0000-0000-0000-000000000000»</uuid></id>',
    '$.id'
  ],
  [immutable(2, '«2|0»', '«<int>7</int><int>8</int>|»'), '$.l'],
  [immutable(1, '2', '<int>«7|0»</int><int>«8|0»</int>'), '$.l[*]'],
  // A reference is masked where its object is, and stays valid.
  ['<home><n>«x|»</n></home><billing reference="../home"/>', '$.billing.n'],
  ['<l><a.G><n>x</n></a.G><a.G><n>«y|»</n></a.G></l><main reference="/a.E/l/a.G[2]"/>', '$.main'],
  ['<l><a.G><n>«x|»</n></a.G><a.G><n>«y|»</n></a.G></l><main reference="../l/a.G[2]"/>', '$.l'],
  ['<room>1</room><guest><n>«x|»</n><booking reference="../.."/></guest>', '$.guest']
])

t.equal(
  mask('<?xml version="1.0"?>\n<E id="1"><a id="2"><n>x</n></a><b reference="2"/></E>\n', '$.b'),
  '<?xml version="1.0"?>\n<E id="1"><a id="2"><n></n></a><b reference="2"/></E>\n',
  'references by id'
)

t.test('a change that Java could not load is refused', async t => {
  const set = `<E>${immutable(2, '2', '<string>x</string><string>y</string>')}</E>`
  t.throws(() => mask(set, '$.l[*]'), /two elements of a Set.of/)
  t.throws(() => mask('<E><o><n>x</n></o></E>', '$.o="x"'), /replace an XML object with a JSON string/)
  t.throws(() => mask('<E><o><n>x</n></o><p reference="../o"/></E>', '$.o=null'), /Nothing was changed/)
})

t.test('hostile XML is not read, or costs no more than its size', async t => {
  for (const xml of [
    '<a><b></a>',
    '<a b=c/>',
    '<a/><a/>',
    '<a>&x;</a>',
    '<!DOCTYPE a [<!ENTITY x SYSTEM "file:///etc/passwd">]><a>&x;</a>',
    '<!DOCTYPE a [<!ENTITY x "Ada">]><a/>',
    `<a>${'<b xmlns="x"/>'.repeat(1001)}</a>`,
    '<a>'.repeat(5000) + '</a>'.repeat(5000)
  ])
    t.equal(mask(xml, '$.a'), undefined, xml.slice(0, 40))
  // Each element refers to the previous one twice, so there are 2^2000 paths to the first.
  const links = Array.from(
    { length: 2000 },
    (_, i) => `<e${i + 1}><l reference="../../e${i}"/><r reference="../../e${i}"/></e${i + 1}>`
  )
  t.match(mask(`<E><e0><n>x</n></e0>${links.join('')}</E>`, '$.e2000', '$..l..r..n'), '<e0><n></n></e0>')
})

t.test('an erased value is recognized in other XML, however it is escaped', async t => {
  const values = new ErasedValues()
  maskEvent(eventOf("<E><n>O'Hara &amp; Co</n></E>"), [parseField('$.n')], undefined, values)
  const { message } = READ.event(eventOf('<State><owner name="O&apos;Hara &#38; Co"/></State>'))
  const found = literalsOf(message!).filter(each => values.areInLiteral(each))
  t.match(found, [{ path: ['owner', 'name'] }])
})
