// The parts of vela/op that are composed of other functions.

#Steps: {...}
#Load:        #LoadComponets
#LoadInOrder: #LoadComponetsInOrder

#HTTPGet: #HTTPDo & {method: "GET"}
#HTTPPost: #HTTPDo & {method: "POST"}
#HTTPPut: #HTTPDo & {method: "PUT"}
#HTTPDelete: #HTTPDo & {method: "DELETE"}

#ApplyApplication: {
	wait: *true | bool
	load: #LoadInOrder
	components: {for index, item in load.value {"\(index)": #ApplyComponent & {value: item, waitHealthy: wait}}}
	...
}

#ApplyApplicationInParallel: #ApplyApplication & {wait: false}

#ApplyRemaining: {
	exceptions: [...string]
	load: #Load
	components: {
		for key, item in load.value if len([for skipped in exceptions if skipped == key {key}]) == 0 {
			(key): #ApplyComponent & {value: item}
		}
	}
	...
}

#ApplyComponentRemaining: {
	component: string
	exceptions: [...string]
	load: #Load
	rendered: #RenderComponent & {value: load.value[component]}
	workload: #Apply & {value: rendered.output}
	others: {
		for key, item in rendered.outputs if len([for skipped in exceptions if skipped == key {key}]) == 0 {
			(key): #Apply & {value: item}
		}
	}
	...
}
